// When the memory of large entries is reused, and how much of it is kept.

import { randomFillSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { EntryBuffers } from '../../../../src/store/peer/entry-buffers.js';
import { FrameDecoder, FrameKind, frameHead } from '../../../../src/store/peer/frame.js';
import { encodeRecord } from '../../../../src/store/storage/record.js';

const MB = 2 ** 20;

function isReused(buffers: EntryBuffers, old: Buffer, length = old.length): boolean {
  return buffers.allocate(length).buffer === old.buffer;
}

test('a pooled buffer is handed out again only once, and only after its last log entry is released', () => {
  const buffers = new EntryBuffers();
  const frame = buffers.allocate(MB);
  buffers.holdUntil(frame.subarray(1), 7);
  buffers.release(frame);
  buffers.releaseThrough(6);
  expect(isReused(buffers, frame)).toBe(false);
  buffers.releaseThrough(7);
  const lengths = [MB + 1, MB / 2, MB - 100, MB];
  expect(lengths.filter((length) => isReused(buffers, frame, length))).toEqual([MB - 100]);
});

test('foreign and abandoned buffers are never reused', () => {
  const buffers = new EntryBuffers();
  const abandoned = buffers.allocate(MB);
  buffers.holdUntil(abandoned, 1);
  buffers.abandonHeld();
  buffers.releaseThrough(1);
  expect(isReused(buffers, abandoned)).toBe(false);
  const foreign = Buffer.alloc(MB);
  buffers.release(foreign);
  expect(isReused(buffers, foreign)).toBe(false);
});

test.each([
  ['propose', true],
  ['storedBlock', false],
] as const)('the buffer of a %s frame is reused after release: %s', (kind, expected) => {
  const buffers = new EntryBuffers();
  const bodies: Buffer[] = [];
  const decoder = new FrameDecoder((_kind, body) => bodies.push(body), buffers);
  decoder.bytesMax = 2 * MB;
  decoder.push(frameHead(FrameKind[kind], MB - 1, 0));
  decoder.push(Buffer.alloc(MB - 1));
  buffers.release(bodies[0]!);
  expect(isReused(buffers, bodies[0]!)).toBe(expected);
});

test.each([
  [24, 1],
  [0, 20],
])('the pool retains %i MB after %i idle polls', (expected, polls) => {
  const buffers = new EntryBuffers();
  const allocateMany = (): Buffer[] => Array.from({ length: 40 }, () => buffers.allocate(MB));
  const first = allocateMany();
  for (const buffer of first) buffers.release(buffer);
  for (let i = 0; i < polls; i++) buffers.poll();
  const known = new Set(first.map(({ buffer }) => buffer));
  expect(allocateMany().filter(({ buffer }) => known.has(buffer)).length).toBe(expected);
});

const LARGE_FRAME = { bytes: 9 * MB, isFrame: true, runCount: 1, morePayload: [] as Buffer[] };

test.each([
  ['a very large frame', true, LARGE_FRAME],
  ['a pooled frame', false, { ...LARGE_FRAME, bytes: 8 * MB }],
  ['the input of a client', false, { ...LARGE_FRAME, isFrame: false }],
  ['a frame with too many runs for its headroom', false, { ...LARGE_FRAME, runCount: 1000 }],
  ['two frames', false, { ...LARGE_FRAME, morePayload: [Buffer.from('more')] }],
])('a record with the payload of %s is encoded in place: %s', (_, expected, source) => {
  const buffers = new EntryBuffers();
  const memory = source.isFrame ? buffers.allocate(source.bytes) : Buffer.alloc(source.bytes);
  const payload = randomFillSync(memory).subarray(source.isFrame ? 57 : 1000);
  const chunks = [payload, ...source.morePayload];
  const run = { node: 'a', incarnation: 1, firstSeq: 1, count: 1, watchIndex: 0, user: 0 };
  const runs = Array(source.runCount).fill(run);
  const head = { index: 1, term: 1, kind: 'batch', time: 1, seed: 1, outOfMemory: false } as const;
  const record = { ...head, runs, payload };
  const copied = encodeRecord(record, chunks);
  const encoded = encodeRecord(record, chunks, (length) => buffers.allocateRecord(length, chunks));
  expect(encoded.equals(copied)).toBe(true);
  expect(encoded.buffer === memory.buffer).toBe(expected);
});
