// Encoding of digest frames.

import { describe, expect, it } from 'vitest';
import { crcFrame } from '../../../../src/store/peer/crc-frame.js';
import {
  decodeDigest,
  decodeSnapshotWanted,
  encodeDigest,
  encodeSnapshotWanted,
} from '../../../../src/store/peer/digest-codec.js';
import { BODY_OFFSET, FrameKind } from '../../../../src/store/peer/frame.js';

const DIGEST_MESSAGE = { index: 2 ** 40 + 1, digest: 'fedcba9800000001', wanted: true };

describe('a digest', () => {
  it('round-trips through the codec', () => {
    for (const wanted of [true, false]) {
      const note = { ...DIGEST_MESSAGE, wanted };
      expect(decodeDigest(encodeDigest(note).subarray(BODY_OFFSET))).toEqual(note);
    }
    const zeros = { index: 1, digest: '0'.repeat(16), wanted: false };
    expect(decodeDigest(encodeDigest(zeros).subarray(BODY_OFFSET))).toEqual(zeros);
  });

  it('is rejected with a reason if malformed', () => {
    const body = encodeDigest(DIGEST_MESSAGE).subarray(BODY_OFFSET);
    for (let cut = 0; cut < body.length; cut++) {
      expect(decodeDigest(body.subarray(0, cut))).toMatch(/bytes, expected 21/);
    }
    expect(decodeDigest(Buffer.concat([body, body]))).toBe('digest of 42 bytes, expected 21');
    for (let at = 0; at < body.length; at++) {
      const flipped = Buffer.from(body);
      flipped[at]! ^= 1 << (at % 8);
      expect(decodeDigest(flipped)).toBe('digest with a wrong CRC');
    }
    const flagged = crcFrame(FrameKind.digest, 17, (writer) => {
      writer.number(1);
      writer.u32(0);
      writer.u32(0);
      writer.u8(2);
    });
    expect(decodeDigest(flagged.subarray(BODY_OFFSET))).toBe('digest with flag 2, expected 0 or 1');
    for (const index of [0, -1]) {
      const wrong = encodeDigest({ ...DIGEST_MESSAGE, index }).subarray(BODY_OFFSET);
      expect(decodeDigest(wrong)).toBe(`digest at index ${index}, expected 1 or more`);
    }
    for (const index of [1.5, Number.NaN, Number.POSITIVE_INFINITY, -2]) {
      expect(
        decodeDigest(encodeDigest({ ...DIGEST_MESSAGE, index }).subarray(BODY_OFFSET)),
      ).toMatch(/expected/);
    }
  });
});

describe('a request for a snapshot', () => {
  it('round-trips through the codec, and is rejected with a reason if invalid', () => {
    expect(decodeSnapshotWanted(encodeSnapshotWanted(77).subarray(BODY_OFFSET))).toBe(77);
    expect(decodeSnapshotWanted(Buffer.alloc(11))).toMatch(/11 bytes, expected 12/);
    expect(decodeSnapshotWanted(Buffer.alloc(12, 1))).toMatch(/wrong CRC/);
    const zero = encodeSnapshotWanted(0).subarray(BODY_OFFSET);
    expect(decodeSnapshotWanted(zero)).toMatch(/index 0, expected 1 or more/);
  });
});
