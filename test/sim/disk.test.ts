// Runs the tests that every Disk implementation must pass on the simulated disk, and tests what a
// power cut leaves on it.

import { describe, expect, it } from 'vitest';
import type { Disk } from '../../src/platform/files/disk.js';
import { Rng } from '../../src/store/base/rng.js';
import { append, diskConformance, sync } from '../harness/disk-conformance.js';
import { type DiskOptions, SimDisk } from './cluster/disk.js';
import type { Actor, Events } from './cluster/events.js';

/** All operations complete at once, in the order requested. */
const immediateEvents = {
  now: 0,
  schedule(_wait: number, _actor: Actor, run: () => void) {
    setImmediate(run);
  },
} as unknown as Events;

const actor = (): Actor => ({ number: 1, alive: true, paused: false, backlog: [] });

function createDisk(overrides: Partial<DiskOptions> = {}, seed = 1): SimDisk {
  const options: DiskOptions = {
    syncMin: 1,
    syncMax: 1,
    bytesPerMs: Number.POSITIVE_INFINITY,
    otherMax: 1,
    crash: 'prefix',
    namesInOrder: true,
    ...overrides,
  };
  return new SimDisk(immediateEvents, options, new Rng(seed));
}

describe('the simulated disk', () => {
  diskConformance(async () => {
    const disk = createDisk().of(actor());
    await disk.makeDirectory('/d');
    return { disk, directory: '/d' };
  });
});

/** A file with eight synced bytes, and `more` appended without a sync. */
async function writePartlySyncedFile(disk: Disk, more: string): Promise<void> {
  await disk.makeDirectory('/d');
  const file = await disk.open('/d/f', { create: true });
  await append(file, 'durable.');
  await sync(file);
  await disk.syncDirectory('/d');
  await append(file, more);
}

describe('a power cut', () => {
  it('keeps synced bytes and any prefix of the rest', async () => {
    const lengths = new Set<number>();
    for (let seed = 0; seed < 60; seed++) {
      const disk = createDisk({}, seed);
      await writePartlySyncedFile(disk.of(actor()), 'lost');
      disk.loseUnsynced();
      const left = (await disk.of(actor()).readFile('/d/f')).latin1Slice();
      expect('durable.lost').toContain(left);
      expect(left.length).toBeGreaterThanOrEqual(8);
      lengths.add(left.length);
    }
    expect(lengths.size).toBe(5);
  });

  it('either drops unsynced bytes or zeroes them from a sector boundary', async () => {
    const endings = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const disk = createDisk({ crash: seed % 2 === 0 ? 'zeros' : 'drop' }, seed);
      await writePartlySyncedFile(disk.of(actor()), 'x'.repeat(2000));
      disk.loseUnsynced();
      const left = await disk.of(actor()).readFile('/d/f');
      const zeros = left.indexOf(0);
      if (zeros >= 0) expect(zeros === 8 || zeros % 512 === 0).toBe(true);
      endings.add(left.length === 8 ? 'dropped' : zeros < 0 ? 'whole' : 'zeros');
    }
    expect(endings).toContain('dropped');
    expect(endings).toContain('zeros');
  });

  it('undoes renames whose directory was not synced', async () => {
    const found = new Set<string>();
    for (let seed = 0; seed < 40; seed++) {
      const disk = createDisk({}, seed);
      await writePartlySyncedFile(disk.of(actor()), '');
      await disk.of(actor()).rename('/d/f', '/d/g');
      disk.loseUnsynced();
      found.add(disk.files().join());
    }
    expect(found).toEqual(new Set(['/d/f', '/d/g']));
  });

  it('frees the locks of the process that died, and no others', async () => {
    const disk = createDisk();
    const first = actor();
    const second = actor();
    await disk.of(first).lock('/lock');
    await expect(disk.of(second).lock('/lock')).rejects.toMatchObject({ code: 'E_LOCKED' });
    first.alive = false;
    await disk.of(second).lock('/lock');
  });
});
