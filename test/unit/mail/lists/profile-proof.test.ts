// The proof that a sending profile comes from a node with lists.secret.

import { expect, it } from 'vitest';
import { isProven, proveProfile } from '../../../../src/mail/lists/profile-proof.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { PROFILE_TTL_MS } from '../../../../src/mail/lists/sending-profile.js';

const sealer = new Sealer(['old']);
const claim = ['mail:', 'n1', 'digest'] as const;
const proof = proveProfile(new Sealer(['new', 'old']), claim, 0);

it('is verified with any shared secret', () => {
  expect(isProven(sealer, claim, proof, 0)).toBe(true);
  expect(isProven(new Sealer(['other']), claim, proof, 0)).toBe(false);
});

it('cannot be copied to another namespace, node or profile', () => {
  expect(isProven(sealer, ['other:', 'n1', 'digest'], proof, 0)).toBe(false);
  expect(isProven(sealer, ['mail:', 'n2', 'digest'], proof, 0)).toBe(false);
  expect(isProven(sealer, ['mail:', 'n1', ''], proof, 0)).toBe(false);
});

it('expires, and cannot be extended', () => {
  expect(isProven(sealer, claim, proof, PROFILE_TTL_MS)).toBe(false);
  expect(isProven(sealer, claim, { ...proof, at: 1 }, PROFILE_TTL_MS)).toBe(false);
});
