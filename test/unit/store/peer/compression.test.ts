// Compressed links: negotiation, the order of frames, and the bounds at the receiver.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Rng } from '../../../../src/store/base/rng.js';
import {
  BLOCK_BYTES_MAX,
  DEFLATE,
  encodeDeflated,
  encodeStored,
  isCompressed,
} from '../../../../src/store/peer/block-codec.js';
import { BlockReader } from '../../../../src/store/peer/block-reader.js';
import { BlockWriter } from '../../../../src/store/peer/block-writer.js';
import {
  FRAME_BYTES_MAX,
  FrameDecoder,
  FrameKind,
  frameHead,
} from '../../../../src/store/peer/frame.js';
import { deflateNow } from '../../../../src/store/platform/deflate.js';
import { eventually } from '../../../harness/waiting.js';

const MB = 2 ** 20;

/** The bytes on the wire for frames with these bodies. */
async function send(bodies: readonly Buffer[]): Promise<Buffer> {
  const wire: Uint8Array[] = [];
  await new Promise<void>((end) => {
    const writev = (buffers: readonly Uint8Array[]): boolean => wire.push(...buffers) > 0;
    const writer = new BlockWriter({ writev, end, pendingBytes: 0 });
    for (const body of bodies) writer.writev([frameHead(FrameKind.raft, body.length, 0), body]);
    writer.end();
  });
  return Buffer.concat(wire);
}

class Receiver {
  readonly bodies: Buffer[] = [];
  readonly faults: string[] = [];
  isReading = true;
  readonly reader = new BlockReader({
    clock: systemClock,
    connection: { pause: () => (this.isReading = false), resume: () => (this.isReading = true) },
    onFrame: (_kind, body) => this.bodies.push(body),
    onFault: (reason) => this.faults.push(reason),
  });

  constructor(wire: Buffer) {
    const decoder = new FrameDecoder((kind, body) => this.reader.push(kind, body));
    decoder.bytesMax = FRAME_BYTES_MAX;
    expect(decoder.push(wire)).toBeNull();
  }
}

function randomBytes(rng: Rng, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let i = 0; i < length; i++) bytes[i] = rng.uint32();
  return bytes;
}

test.each([
  ['another zone', { zone: 'b', compression: DEFLATE }, true],
  ['the same zone', { zone: 'a', compression: DEFLATE }, false],
  ['no zone', { zone: '', compression: DEFLATE }, false],
  ['compression off', { zone: 'b', compression: '' }, false],
  ['an unknown method', { zone: 'b', compression: 'zstd' }, false],
  ['no offer', {}, false],
])('both sides agree on compression when the peer has %s', (_name, other, expected) => {
  const self = { zone: 'a', compression: DEFLATE };
  expect([isCompressed(self, other), isCompressed(other, self)]).toEqual([expected, expected]);
});

test('frames of any size and content arrive unchanged and in order', async () => {
  const rng = new Rng(3);
  const sizes = [0, 40, 600, 9000, 70_000, 30, BLOCK_BYTES_MAX - 5, BLOCK_BYTES_MAX, MB + 1, 7];
  const bodies = sizes.flatMap((size) => [
    Buffer.alloc(size, `text ${size}`),
    randomBytes(rng, size),
  ]);
  const receiver = new Receiver(await send(bodies));
  await eventually('all frames arrive', async () => receiver.bodies.length === bodies.length);
  expect(receiver.bodies.findIndex((body, i) => !body.equals(bodies[i]!))).toBe(-1);
});

test('incompressible data does not grow, and text after it is compressed again', async () => {
  const random = randomBytes(new Rng(1), 100_000);
  expect((await send([random])).length).toBeLessThan(100_020);
  expect((await send([random, Buffer.alloc(4 * MB, 'text')])).length).toBeLessThan(MB);
});

test('input that inflates to many megabytes is decompressed over several event loop turns', async () => {
  const receiver = new Receiver(await send(Array<Buffer>(10).fill(Buffer.alloc(MB - 5))));
  expect([receiver.bodies.length, receiver.isReading]).toEqual([2, false]);
  await nextTurn();
  expect(receiver.bodies.length).toBe(4);
  receiver.reader.pause();
  await nextTurn();
  expect([receiver.bodies.length, receiver.isReading]).toEqual([4, false]);
  receiver.reader.resume();
  await eventually('reading resumes', async () => receiver.isReading);
  expect(receiver.bodies.length).toBe(10);
});

const ZEROS = deflateNow(Buffer.alloc(100_000));

test.each([
  ['announces too much', encodeDeflated(ZEROS, 2 ** 31), /expected 1 to 524288/],
  ['has no length', [frameHead(FrameKind.deflatedBlock, 0, 0)], /block of 0 bytes/],
  ['is longer than announced', encodeDeflated(ZEROS, 1000), /damaged/],
  ['is shorter than announced', encodeDeflated(ZEROS, 100_001), /damaged/],
  ['is truncated', encodeDeflated(ZEROS.subarray(0, 50), 100_000), /damaged/],
  ['contains no frames', encodeDeflated(ZEROS, 100_000), /frame of 0 bytes/],
])('nothing is delivered after a block that %s', (_name, block, reason) => {
  const valid = encodeStored(frameHead(FrameKind.ping, 0, 0));
  const { faults, bodies } = new Receiver(Buffer.concat([...block, ...valid]));
  expect(faults).toEqual([expect.stringMatching(reason)]);
  expect(bodies).toEqual([]);
});
