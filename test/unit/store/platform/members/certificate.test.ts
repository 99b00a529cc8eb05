// Self-signed certificates for member keys, checked with OpenSSL.

import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { systemKeys } from '../../../../../src/store/platform/members/member-keys.js';

it('a new key comes with a self-signed certificate that never expires', () => {
  const pem = systemKeys.create();
  const certificate = new X509Certificate(pem);
  expect(certificate.verify(createPublicKey(createPrivateKey(pem)))).toBe(true);
  expect(certificate.checkIssued(certificate)).toBe(true);
  expect(certificate.subject).toBe('CN=helios member');
  expect(certificate.validFrom).toBe('Jan  1 00:00:00 1970 GMT');
  expect(certificate.validTo).toBe('Dec 31 23:59:59 9999 GMT');
  expect(systemKeys.faultOf(pem)).toBe('');
});

it('detects a flipped bit in a private key', () => {
  const pem = systemKeys.create();
  const key = createPrivateKey(pem);
  const der = key.export({ type: 'pkcs8', format: 'der' });
  der[der.indexOf(Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url')) + 20]! ^= 1;
  const damaged = pem.replace(/(?<=BEGIN PRIVATE KEY-----\n)[^-]+/, `${der.toString('base64')}\n`);
  expect(systemKeys.faultOf(damaged)).toBe('the private key is damaged');
});
