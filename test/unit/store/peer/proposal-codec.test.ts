// Encoding of proposals. Damage to a client's write is detected.

import { describe, expect, it } from 'vitest';
import { crc32 } from '../../../../src/platform/checksum.js';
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

/** Without an expiry, this builds the `propose` frame of 0.11.0. */
function bodyOf({ expiry, ...proposal }: ForwardedBatch): Buffer {
  const { payload } = proposal;
  const chunks = [payload.subarray(0, 3), payload.subarray(3)];
  const frame = encodeProposal({ ...proposal, expiry: expiry ?? { term: 0, deadline: 0 }, chunks });
  const body = Buffer.concat(frame).subarray(expiry === undefined ? 21 : 5);
  const crcAt = body.length - payload.length - 4;
  if (expiry === undefined)
    body.writeUInt32LE(crc32(payload, crc32(body.subarray(0, crcAt))), crcAt);
  return body;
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
