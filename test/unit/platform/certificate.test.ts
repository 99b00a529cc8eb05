// Certificates of members' own keys, as OpenSSL reads them.

import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { systemKeys } from '../../../src/platform/member-keys.js';

it('a new key has a certificate that it signed itself, without an end', () => {
  const pem = systemKeys.create();
  const certificate = new X509Certificate(pem);
  expect(certificate.verify(createPublicKey(createPrivateKey(pem)))).toBe(true);
  expect(certificate.checkIssued(certificate)).toBe(true);
  expect(certificate.subject).toBe('CN=helios member');
  expect(certificate.validFrom).toBe('Jan  1 00:00:00 1970 GMT');
  expect(certificate.validTo).toBe('Dec 31 23:59:59 9999 GMT');
  expect(systemKeys.faultOf(pem)).toBe('');
});

it('a changed bit in the private part of a key is noticed', () => {
  const pem = systemKeys.create();
  const key = createPrivateKey(pem);
  const der = key.export({ type: 'pkcs8', format: 'der' });
  der[der.indexOf(Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url')) + 20]! ^= 1;
  const damaged = pem.replace(/(?<=BEGIN PRIVATE KEY-----\n)[^-]+/, `${der.toString('base64')}\n`);
  expect(systemKeys.faultOf(damaged)).toBe('the private key is damaged');
});
