// A full disk: which writes wait and are retried, which files are dropped, and which errors are
// fatal.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { openLevel } from '../../../../src/store/platform/key-value.js';
import { DiskSpace, type DiskSpaceOptions } from '../../../../src/store/storage/disk-space.js';
import { openLogStore } from '../../../../src/store/storage/log-recovery.js';
import { openStableStore } from '../../../../src/store/storage/stable-store.js';
import { until } from '../../../harness/waiting.js';
import { FullDisk } from './full-disk.js';
import {
  append,
  item,
  items,
  removeTemporaryDirectories,
  storeOptions,
  temporaryDirectory,
} from './store-fixture.js';

const spaces: DiskSpace[] = [];
afterEach(() => {
  for (const space of spaces.splice(0)) space.stop();
  removeTemporaryDirectories();
});

/** A clock on which every delay ends at once. */
const clock = { ...systemClock, after: (_: number, run: () => void) => systemClock.after(0, run) };

function setup(overrides: Partial<DiskSpaceOptions> = {}) {
  const full = new FullDisk();
  const directory = temporaryDirectory();
  const notices: string[] = [];
  const space = new DiskSpace({
    disk: full.disk,
    clock,
    directory,
    others: [],
    reserveBytes: 0,
    freeBytesMin: 0,
    notice: (event) => notices.push(event),
    ...overrides,
  });
  spaces.push(space);
  return { full, directory, space, notices };
}

it.each([
  [0.5, 20],
  [3, 5],
  [500, 2],
])('with %f GB free, the disk is measured %i times in 20 intervals', async (gb, expected) => {
  let measurements = 0;
  let check = () => {};
  const every = (_: number, run: () => void) => {
    check = run;
    return { cancel() {} };
  };
  const freeBytes = async () => {
    measurements++;
    return gb * 2 ** 30;
  };
  const { space } = setup({
    clock: { ...clock, every },
    disk: { ...new FullDisk().disk, freeBytes },
  });
  await space.start();
  measurements = 0;
  for (let interval = 0; interval < 20; interval++) {
    await new Promise(setImmediate);
    check();
  }
  expect(measurements).toBe(expected);
});

describe('the log', () => {
  it('subtracts its writes from the free space estimate between measurements', async () => {
    const { full, directory, space, notices } = setup({ freeBytesMin: 10_000 });
    full.freeBytes = 12_000;
    await space.start();
    const { store } = await openLogStore(storeOptions(directory, { disk: full.disk, space }));
    const small = item(1);
    const first = append(store, small);
    expect([space.full, space.freeBytes]).toEqual([false, 12_000 - small.bytes.length]);
    let last = Promise.resolve();
    for (let index = 2; !space.full; index++) {
      expect(index).toBeLessThan(1000);
      last = append(store, item(index)) as Promise<void>;
    }
    expect(space.freeBytes).toBeLessThan(10_000);
    expect(notices).toEqual(['Disk is full: writes that need more space are refused']);
    await Promise.all([first, last]);
    await until(() => !space.full);
    expect(space.freeBytes).toBe(12_000);
    await store.close();
  });

  it('truncates and retries a write that finds the disk full, as often as necessary', async () => {
    const { full, directory, space } = setup();
    await space.start();
    const { store } = await openLogStore(storeOptions(directory, { disk: full.disk, space }));
    await append(store, item(1));
    full.refusals = 5;
    const waiting = append(store, ...items(2, 3));
    await until(() => space.blocked);
    expect(space.full).toBe(true);
    const queued = append(store, item(4));
    await Promise.all([waiting, queued]);
    expect(full.refused).toBe(5);
    expect(space.blocked).toBe(false);
    await store.close();
    const again = await openLogStore(storeOptions(directory));
    expect(again.cut).toBeNull();
    expect(again.records.map(({ record }) => record.index)).toEqual([1, 2, 3, 4]);
    await again.store.close();
  });

  it('starts its next segment when there is space for it', async () => {
    const { full, directory, space } = setup();
    await space.start();
    const { store } = await openLogStore(storeOptions(directory, { disk: full.disk, space }));
    await append(store, item(1));
    full.refusals = 3;
    await store.rotate();
    await append(store, item(2));
    expect(full.refused).toBe(3);
    await store.close();
    const again = await openLogStore(storeOptions(directory));
    expect(again.records.length).toBe(2);
    await again.store.close();
  });

  it('never retries a failed sync, not even one that found the disk full', async () => {
    for (const code of ['ENOSPC', 'EIO']) {
      const { full, directory, space } = setup();
      await space.start();
      const fatal: Error[] = [];
      const onFatal = (error: Error): void => void fatal.push(error);
      const { store } = await openLogStore(
        storeOptions(directory, { disk: full.disk, space, onFatal }),
      );
      full.syncFault = code;
      let done = false;
      void append(store, item(1)).then(() => {
        done = true;
      });
      await until(() => fatal.length > 0);
      expect(fatal).toMatchObject([{ code: 'E_DISK', operation: 'fdatasync', errno: code }]);
      expect([done, space.full]).toEqual([false, false]);
      await store.abandon();
    }
  });

  it('fails with E_DISK if shutdown begins while a write is waiting for disk space', async () => {
    const { full, directory, space } = setup();
    await space.start();
    const fatal: Error[] = [];
    const onFatal = (error: Error): void => void fatal.push(error);
    const { store } = await openLogStore(
      storeOptions(directory, { disk: full.disk, space, onFatal }),
    );
    full.refusals = Number.POSITIVE_INFINITY;
    void append(store, item(1));
    await until(() => space.blocked);
    space.stop();
    await until(() => fatal.length > 0);
    expect(fatal).toMatchObject([{ code: 'E_DISK', errno: 'ENOSPC' }]);
    await store.abandon();
  });
});

describe('a snapshot', () => {
  it('is deleted when the disk is full or fails, and the log stays writable', async () => {
    const { full, directory, space } = setup();
    await space.start();
    const fatal: Error[] = [];
    const onFatal = (error: Error): void => void fatal.push(error);
    const { store } = await openLogStore(
      storeOptions(directory, { disk: full.disk, space, onFatal }),
    );
    const sink = await store.createSnapshot();
    await sink.write([Buffer.from('REDIS0011')]);
    full.refusals = 1;
    await expect(sink.write([Buffer.from('more')])).rejects.toMatchObject({ errno: 'ENOSPC' });
    await sink.abort();
    const other = await store.createSnapshot();
    await other.write([Buffer.from('REDIS0011')]);
    full.syncFault = 'EIO';
    await expect(other.finish()).rejects.toMatchObject({ errno: 'EIO' });
    await other.abort();
    expect([sink, other].map(({ path }) => existsSync(path))).toEqual([false, false]);
    await append(store, item(1));
    expect(fatal).toEqual([]);
    await store.close();
  });
});

describe('term and vote writes', () => {
  it('are retried until space is free when either the seal file or LevelDB finds the disk full', async () => {
    const { full, directory, space } = setup();
    await space.start();
    let levelRefuses = 0;
    const openKeyValue: typeof openLevel = async (path) => {
      const level = await openLevel(path);
      const broken = { yes: false };
      return {
        ...level,
        put: async (key, value) => {
          // LevelDB accepts nothing until it is reopened.
          if (levelRefuses > 0 || broken.yes) {
            levelRefuses = Math.max(0, levelRefuses - 1);
            broken.yes = true;
            throw new Error('IO error: /x/000003.log: No space left on device');
          }
          await level.put(key, value);
        },
      };
    };
    const options = { directory, clock, openKeyValue, space, notice: () => {} };
    const store = await openStableStore({ ...options, disk: full.disk });
    await store.saveHardState(1, 'a');
    full.refusals = 3;
    await store.saveHardState(2, 'b');
    levelRefuses = 2;
    await store.saveHardState(3, 'c');
    await store.close();
    const notices: unknown[] = [];
    const again = await openStableStore({
      ...options,
      disk: full.disk,
      openKeyValue: openLevel,
      notice: (event) => notices.push(event),
    });
    expect((await again.load()).hardState).toEqual({ term: 3, vote: 'c' });
    expect(notices).toEqual([]);
    await again.close();
    const lines = readFileSync(`${directory}/stable.seal`, 'latin1').trim().split('\n');
    expect(lines.every((line) => /^HELIOS-STABLE\/\d .* crc=[0-9a-f]{8}$/.test(line))).toBe(true);
  });
});

describe('the free space threshold', () => {
  it('refuses writes before the disk is full, and resumes them with hysteresis', async () => {
    const { full, space, notices } = setup({ freeBytesMin: 1000 });
    full.freeBytes = 1000;
    await space.start();
    expect(space.full).toBe(false);
    const isFullAt = async (freeBytes: number): Promise<boolean> => {
      full.freeBytes = freeBytes;
      await until(() => space.freeBytes === freeBytes);
      return space.full;
    };
    expect(await isFullAt(999)).toBe(true);
    expect(space.hasRoomFor(499)).toBe(true);
    expect(space.hasRoomFor(500)).toBe(false);
    expect(await isFullAt(1050)).toBe(true);
    expect(await isFullAt(1100)).toBe(false);
    expect(space.hasRoomFor(10 ** 9)).toBe(true);
    expect(notices).toEqual([
      'Disk is full: writes that need more space are refused',
      'Disk has free space again: writes are accepted',
    ]);
  });
});

describe('the reserve file', () => {
  it('is created, released once for a write, and created again when there is space', async () => {
    const { full, directory, space, notices } = setup({ reserveBytes: 3_000_000 });
    const path = `${directory}/helios.reserve`;
    await space.start();
    await until(() => existsSync(path) && statSync(path).size === 3_000_000);
    const { store } = await openLogStore(storeOptions(directory, { disk: full.disk, space }));
    full.refusals = 1;
    await append(store, item(1));
    expect(notices).toContain('Disk space reserve released');
    expect(existsSync(path)).toBe(false);
    await until(() => existsSync(path) && statSync(path).size === 3_000_000);
    await store.close();
  });

  it('lets a node start on a full disk, up to the reserved size', async () => {
    const { full, directory, space } = setup({ reserveBytes: 1000 });
    await space.start();
    await until(() => existsSync(`${directory}/helios.reserve`));
    space.stop();
    const next = new DiskSpace({
      disk: full.disk,
      clock,
      directory,
      others: [],
      reserveBytes: 1000,
      freeBytesMin: 0,
      notice: () => {},
    });
    full.refusals = 1;
    const options = { directory: `${directory}/raft`, disk: full.disk, clock, space: next };
    const store = await openStableStore({ ...options, openKeyValue: openLevel, notice: () => {} });
    full.refusals = Number.POSITIVE_INFINITY;
    await expect(store.bumpIncarnation()).rejects.toMatchObject({
      code: 'E_DISK',
      message: expect.stringMatching(/ENOSPC.*free space/),
    });
    await store.close();
  });
});
