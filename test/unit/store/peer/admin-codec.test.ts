// Encoding of administrative requests. A flipped bit could name another member, so damage is
// refused.

import { describe, expect, it } from 'vitest';
import {
  decodeAdminRequest,
  decodeAdminResponse,
  encodeAdminRequest,
  encodeAdminResponse,
} from '../../../../src/store/peer/admin-codec.js';
import { crcJsonFrame } from '../../../../src/store/peer/crc-frame.js';
import { BODY_OFFSET, FrameKind } from '../../../../src/store/peer/frame.js';

const REQUEST = { id: 7, words: ['removepeer', 'node-2'], again: true };
const RESPONSE = { id: 7, outcome: 'refused', text: 'ask again', moved: true } as const;

describe('an administrative request', () => {
  it('round-trips through the codec', () => {
    expect(decodeAdminRequest(encodeAdminRequest(REQUEST).subarray(BODY_OFFSET))).toEqual(REQUEST);
    expect(decodeAdminResponse(encodeAdminResponse(RESPONSE).subarray(BODY_OFFSET))).toEqual(
      RESPONSE,
    );
  });

  it('is refused if any bit is flipped or any byte is missing', () => {
    const body = encodeAdminRequest(REQUEST).subarray(BODY_OFFSET);
    for (let bit = 0; bit < 8 * body.length; bit++) {
      const flipped = Buffer.from(body);
      flipped[bit >> 3]! ^= 1 << (bit & 7);
      expect(decodeAdminRequest(flipped)).toBe('administrative request with a wrong CRC');
    }
    for (let cut = 0; cut < body.length; cut++) {
      expect(decodeAdminRequest(body.subarray(0, cut))).toMatch(/wrong CRC|expected at least 4/);
    }
  });

  it.each([
    [{ id: 0, words: [] }],
    [{ id: 1, words: 'x' }],
    [{ id: 1, words: [1] }],
    [{ id: 1, words: Array(9).fill('x') }],
    [{ id: 1, words: ['x'.repeat(1025)] }],
    [[]],
  ])('%j is refused', (value) => {
    const body = crcJsonFrame(FrameKind.adminRequest, value).subarray(BODY_OFFSET);
    expect(decodeAdminRequest(body)).toBe('malformed administrative request');
    expect(decodeAdminResponse(body)).toBe('malformed administrative response');
  });
});
