// The warning before a certificate of a mail node expires.

import { readFileSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { certificateProblem } from '../../../../src/mail/status/certificate-expiry.js';
import { certificate } from '../../../harness/certificates.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

it('warns from two weeks before a certificate expires, and after it has expired', () => {
  const directory = temporaryDirectory();
  const pem = readFileSync(certificate(directory, 'mx', null, 30).cert, 'utf8');
  rmSync(directory, { recursive: true });
  const after = (days: number): string =>
    certificateProblem(pem, Date.now() + days * 86_400_000 + 3_600_000);
  expect([after(0), after(15), after(16), after(30)]).toEqual([
    '',
    '',
    'its certificate expires in 13 days',
    'its certificate has expired',
  ]);
  expect(certificateProblem(undefined, 0)).toBe('');
});
