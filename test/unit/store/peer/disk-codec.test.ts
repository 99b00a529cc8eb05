// Encoding of the state of a member's disk.

import { expect, it } from 'vitest';
import { crcFrame } from '../../../../src/store/peer/crc-frame.js';
import { decodeDiskState, encodeDiskState } from '../../../../src/store/peer/disk-codec.js';
import { BODY_OFFSET, FrameDecoder, FrameKind } from '../../../../src/store/peer/frame.js';

it('a disk state round-trips through the codec', () => {
  for (const state of [
    { full: false, stalled: false, low: true },
    { full: true, stalled: false, low: false },
    { full: false, stalled: true, low: false },
    { full: true, stalled: true, low: true },
  ]) {
    const frames: [number, Buffer][] = [];
    const decoder = new FrameDecoder((kind, body) => frames.push([kind, body]));
    expect(decoder.push(encodeDiskState(state))).toBeNull();
    expect(frames.length).toBe(1);
    expect(frames[0]![0]).toBe(FrameKind.diskState);
    expect(decodeDiskState(frames[0]![1])).toEqual(state);
  }
});

it('rejects a disk state that is too short, too long or has an unknown flag', () => {
  const valid = encodeDiskState({ full: true, stalled: false, low: false }).subarray(BODY_OFFSET);
  expect(decodeDiskState(valid.subarray(1))).toBe('disk state of 4 bytes, expected 5');
  expect(decodeDiskState(Buffer.concat([valid, valid, valid]))).toBe(
    'disk state of 15 bytes, expected 5',
  );
  for (let bit = 0; bit < 8 * valid.length; bit++) {
    const flipped = Buffer.from(valid);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(decodeDiskState(flipped)).toBe('disk state with a wrong CRC');
  }
  const unknown = crcFrame(FrameKind.diskState, 1, (writer) => writer.u8(8));
  expect(decodeDiskState(unknown.subarray(BODY_OFFSET))).toMatch(/flags 8, expected 0 to 7/);
});

it('sends latency and failure only to members that can read them', () => {
  const flags = { full: false, stalled: true, low: false };
  const state = { ...flags, flushMs: 350, failure: 'disk-read-only' } as const;
  expect(decodeDiskState(encodeDiskState(state, 6).subarray(BODY_OFFSET))).toEqual(state);
  expect(decodeDiskState(encodeDiskState(state, 5).subarray(BODY_OFFSET))).toEqual(flags);
});
