// Acknowledged records and votes on a real disk, of which a power cut leaves only the synced bytes.

import { rmSync } from 'node:fs';
import { Level } from 'level';
import { afterEach, expect, it, vi } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { openLevel } from '../../../../src/store/platform/key-value.js';
import { openLogStore } from '../../../../src/store/storage/log-recovery.js';
import { RING_BYTES } from '../../../../src/store/storage/ring/commit-ring.js';
import { RING_NAME } from '../../../../src/store/storage/ring/frame.js';
import { SealFile } from '../../../../src/store/storage/stable-seal.js';
import { openStableStore } from '../../../../src/store/storage/stable-store.js';
import {
  append,
  item,
  removeTemporaryDirectories,
  storeOptions,
  temporaryDirectory,
} from './store-fixture.js';
import { SyncedFiles } from './synced-files.js';

afterEach(removeTemporaryDirectories);

const LOG_FOLDER = 'appendonlydir';

async function recordsIn(directory: string): Promise<string[]> {
  const { store, records } = await openLogStore(storeOptions(directory));
  await store.close();
  return records.map(({ bytes }) => bytes.toString('latin1'));
}

it.each([0, 2 ** 14, 2 ** 16])('keeps each commit with a ring of %i bytes', async (ringBytes) => {
  const synced = new SyncedFiles();
  const rng = new Rng(ringBytes);
  const directory = temporaryDirectory();
  const { store } = await openLogStore(storeOptions(directory));
  if (ringBytes > 0) await store.createRing(ringBytes);
  const acknowledged: string[] = [];
  let hasNeededRing = false;
  for (let index = 1; index <= 30; index++) {
    if (index === 20) await store.rotate();
    const record = item(index, 1, 'v'.repeat(rng.below(2 << rng.below(15))));
    await append(store, record);
    acknowledged.push(record.bytes.toString('latin1'));
    const remains = synced.afterPowerCut(directory, LOG_FOLDER);
    const withoutRing = synced.afterPowerCut(directory, LOG_FOLDER);
    rmSync(`${withoutRing}/${LOG_FOLDER}/${RING_NAME}`, { force: true });
    expect(await recordsIn(remains)).toEqual(acknowledged);
    hasNeededRing ||= (await recordsIn(withoutRing)).length < index;
  }
  await store.close();
  expect(hasNeededRing).toBe(ringBytes > 0);
});

it('keeps a commit of 1 MB that only the ring has, and syncs a stream of them directly', async () => {
  const synced = new SyncedFiles();
  const directory = temporaryDirectory();
  const clock = { ...systemClock, monotonic: () => 0 };
  const { store } = await openLogStore(storeOptions(directory, { clock }));
  await store.createRing(RING_BYTES);
  await append(store, item(1));
  const neededRing: boolean[] = [];
  for (let index = 2; index <= 5; index++) {
    await append(store, { ...item(index, 1, 'v'.repeat(2 ** 20)), hasLargeValue: true });
    const withoutRing = synced.afterPowerCut(directory, LOG_FOLDER);
    rmSync(`${withoutRing}/${LOG_FOLDER}/${RING_NAME}`);
    expect((await recordsIn(synced.afterPowerCut(directory, LOG_FOLDER))).length).toBe(index);
    neededRing.push((await recordsIn(withoutRing)).length < index);
  }
  await store.close();
  expect(neededRing).toEqual([true, false, false, false]);
});

it('keeps each vote in both copies of the stable store', async () => {
  const synced = new SyncedFiles();
  // LevelDB syncs in native code, so only the request is visible.
  const put = vi.spyOn(Level.prototype, 'put');
  const directory = temporaryDirectory();
  const store = await openStableStore({
    directory,
    disk: systemDisk,
    clock: systemClock,
    openKeyValue: openLevel,
    notice: () => {},
  });
  for (const term of [1, 2, 3]) {
    const vote = `node-${term}`;
    await store.saveHardState(term, vote);
    expect(put.mock.settledResults.at(-1)?.type).toBe('fulfilled');
    expect(put).toHaveBeenLastCalledWith('state', expect.stringContaining(vote), { sync: true });
    const { newest } = await new SealFile(systemDisk, synced.afterPowerCut(directory)).scan();
    expect(newest?.state.hardState).toEqual({ term, vote });
  }
  await store.close();
});
