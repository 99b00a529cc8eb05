// Encoding of proposals. Damage to a client's write is detected.

import { describe, expect, it } from 'vitest';
import {
  decodeProposal,
  encodeProposal,
  type ForwardedBatch,
} from '../../../../src/store/peer/proposal-codec.js';

const PROPOSAL: ForwardedBatch = {
  incarnation: 7,
  runs: [
    { firstSeq: 1, count: 3, watchIndex: 0, user: 0 },
    { firstSeq: 4, count: 1, watchIndex: 9, user: 0 },
  ],
  payload: Buffer.from('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n'),
};

function bodyOf(proposal: ForwardedBatch): Buffer {
  const chunks = [proposal.payload.subarray(0, 3), proposal.payload.subarray(3)];
  return Buffer.concat(encodeProposal({ ...proposal, chunks })).subarray(5);
}

describe.each([undefined, { term: 3, deadline: 1_700_000_000_000 }])(
  'a proposal with expiry %j',
  (expiry) => {
    const proposal = { ...PROPOSAL, expiry };
    const decode = (body: Buffer) => decodeProposal(body, expiry !== undefined);

    it('round-trips through the codec', () => {
      expect(decode(bodyOf(proposal))).toEqual(proposal);
    });

    it('is refused if any bit is flipped', () => {
      const intact = bodyOf(proposal);
      for (let bit = 0; bit < intact.length * 8; bit++) {
        const copy = Buffer.from(intact);
        copy[bit >> 3] = copy[bit >> 3]! ^ (1 << (bit & 7));
        expect(typeof decode(copy), `bit ${bit}`).toBe('string');
      }
    });

    it('is refused if bytes are missing at the end', () => {
      const intact = bodyOf(proposal);
      for (let at = 0; at < intact.length; at++) {
        expect(typeof decode(intact.subarray(0, at)), `at ${at}`).toBe('string');
      }
    });
  },
);
