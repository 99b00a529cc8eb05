// What a scan finds in a ring file after wraps, torn frames and damage.

import { readFileSync } from 'node:fs';
import { afterEach, expect, it } from 'vitest';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { CommitRing } from '../../../../../src/store/storage/ring/commit-ring.js';
import { RING_NAME, SECTOR_BYTES } from '../../../../../src/store/storage/ring/frame.js';
import { scanRing } from '../../../../../src/store/storage/ring/scan-ring.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../store-fixture.js';

afterEach(removeTemporaryDirectories);

/** Writes random frames. A sync of the segment frees some of them only when the ring is full. */
async function* writeFrames(ringBytes: number, rng: Rng) {
  const directory = temporaryDirectory();
  const ring = await CommitRing.create(systemDisk, directory, ringBytes);
  const read = () => readFileSync(`${directory}/${RING_NAME}`);
  const unsynced: { offset: number; text: string; end: number }[] = [];
  for (let offset = 100; ring.position * SECTOR_BYTES < 6 * ringBytes;) {
    const length = 1 + rng.below(Math.floor(ringBytes / 5));
    while (!ring.hasRoomFor(length)) ring.free(unsynced.shift()!.end);
    const synced = { size: unsynced[0]?.offset ?? offset, anchorOffset: 0, anchorCrc: 7 };
    const bytes = Buffer.alloc(length, `${offset},`);
    const before = read();
    ring.write({ segment: 3, offset, length, synced }, [bytes.subarray(0, 9), bytes.subarray(9)]);
    unsynced.push({ offset, text: String(bytes), end: ring.position });
    const frames = unsynced.map(({ offset, text }) => ({ offset, text }));
    yield { before, after: read(), frames, offset, size: offset + length };
    offset += length;
  }
  await ring.file.close();
}

function scan(ring: Buffer) {
  const found = scanRing(ring);
  if (typeof found === 'string') throw new Error(`the ring is ${found}`);
  const frames = found.frames.map(({ offset, bytes }) => ({ offset, text: String(bytes) }));
  return { frames, size: found.acknowledgedSize, hasDamage: found.hasDamage };
}

it.each([2 ** 14, 3 * 2 ** 14, 2 ** 17])(
  'a ring of %i bytes keeps each unsynced frame, and tells a torn frame from a damaged one',
  async (ringBytes) => {
    const rng = new Rng(ringBytes);
    for await (const { before, after, frames, offset, size } of writeFrames(ringBytes, rng)) {
      expect(after.length).toBe(ringBytes);
      expect(scan(after)).toEqual({ frames, size, hasDamage: false });

      const earlier = frames.slice(0, -1);
      const changedAt = after.findIndex((byte, at) => byte !== before[at]);
      const sectorAt = changedAt - (changedAt % SECTOR_BYTES);
      const torn = Buffer.from(after);
      before.copy(torn, sectorAt, sectorAt, sectorAt + SECTOR_BYTES);
      expect(scan(torn)).toEqual({ frames: earlier, size: offset, hasDamage: false });

      const damaged = Buffer.from(after).fill(0, sectorAt, sectorAt + SECTOR_BYTES);
      expect(scan(damaged)).toEqual({ frames: earlier, size, hasDamage: true });
    }
  },
);
