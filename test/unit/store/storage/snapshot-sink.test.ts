// How a snapshot shares a disk with the log.

import { expect, it } from 'vitest';
import type { Disk, DiskFile } from '../../../../src/platform/files/disk.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { SnapshotSink } from '../../../../src/store/storage/snapshot-sink.js';

const CHUNK = Buffer.alloc(2 ** 21);

/** Writes 300 MB to a modelled disk, and returns the simulated duration of each sync. */
async function syncTimes(fixedMs: number, megabytesPerSecond: number, isUrgent: boolean) {
  const times: number[] = [];
  let now = 0;
  let dirtyBytes = 0;
  const file: Partial<DiskFile> = {
    size: 0,
    append: (buffers, done) => {
      for (const { length } of buffers) dirtyBytes += length;
      done(null);
    },
    sync: (done) => {
      times.push(fixedMs + dirtyBytes / megabytesPerSecond / 1000);
      now += times.at(-1)!;
      dirtyBytes = 0;
      done(null);
    },
  };
  const disk = { open: async () => file } as unknown as Disk;
  const clock = { ...systemClock, monotonic: () => now };
  const sink = new SnapshotSink(disk, 'snapshot', { clock, isUrgent: () => isUrgent });
  for (let i = 0; i < 150; i++) await sink.write([CHUNK]);
  expect(sink.bytes).toBe(150 * CHUNK.length);
  return { count: times.length, longest: Math.max(...times), total: now };
}

it('keeps each sync short on a volume with limited throughput', async () => {
  expect((await syncTimes(12, 30, false)).longest).toBeLessThan(40);
});

it('writes an urgent snapshot in the largest pieces', async () => {
  expect((await syncTimes(12, 30, true)).count).toBe(75);
});

it.each([
  ['a network volume', 12, 30],
  ['a hard disk', 30, 150],
  ['a local SSD', 0.2, 2000],
])('takes less than twice as long on %s', async (_, fixedMs, speed) => {
  const urgent = await syncTimes(fixedMs, speed, true);
  expect((await syncTimes(fixedMs, speed, false)).total).toBeLessThan(2 * urgent.total);
});
