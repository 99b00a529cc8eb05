// Which TLSA records bind a server's certificate.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { matchesTlsa } from '../../../../../src/mail/deliver/dns/dane.js';
import { certificate } from '../../../../harness/certificates.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

it.each([
  ['PKIX-TA', 'ignored', 0],
  ['PKIX-EE', 'ignored', 1],
  ['DANE-TA', 'enforced', 2],
  ['DANE-EE', 'enforced', 3],
])('a %s record for another certificate is %s', (_, effect, usage) => {
  const leaf = new X509Certificate(readFileSync(certificate(temporaryDirectory(), 'mx').cert));
  const record = { usage, selector: 0, matchingType: 1, certificate: Buffer.alloc(32) };
  expect(matchesTlsa(leaf, [record], ['mx'], Date.now())).toBe(effect === 'ignored');
});
