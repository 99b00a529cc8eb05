// Verifies that after a crash or disk fault at any step, the directory opens again with all
// acknowledged data. The disk works for its first N operations, then never answers (crash) or fails
// (fault). N counts up from 0 until the scenario completes.

import { cpSync, existsSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import type { Disk } from '../../../../src/platform/files/disk.js';
import { DiskError } from '../../../../src/platform/files/disk-fault.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { openLogStore } from '../../../../src/store/storage/log-recovery.js';
import type { LogStore, SnapshotPosition } from '../../../../src/store/storage/log-store.js';
import { SnapshotWriter } from '../../../../src/store/storage/rdb/snapshot-writer.js';
import { limitedDisk } from './limited-disk.js';
import {
  append,
  items,
  removeTemporaryDirectories,
  storeOptions,
  temporaryDirectory,
} from './store-fixture.js';

afterAll(removeTemporaryDirectories);

/** What the scenario knows to be durable. */
interface Progress {
  acknowledged: number;
  base: number;
}

async function scenario(
  disk: Disk,
  directory: string,
  progress: Progress,
  onFatal: (e: Error) => void,
) {
  // Keeps only some of the segments before a snapshot, so that deletion is exercised too.
  const historyBytesMax = 900;
  const { store } = await openLogStore(storeOptions(directory, { disk, onFatal, historyBytesMax }));
  const write = async (from: number, to: number): Promise<void> => {
    await append(store, ...items(from, to));
    progress.acknowledged = to;
  };
  await write(1, 3);
  await store.rotate();
  await write(4, 5);
  await snapshot(store, { index: 3, term: 1 });
  progress.base = 3;
  await Promise.all([write(6, 7), store.rotate()]);
  await snapshot(store, { index: 7, term: 1 });
  progress.base = 7;
  await write(8, 9);
  await snapshot(store, { index: 20, term: 2 }, true);
  progress.base = progress.acknowledged = 20;
  await append(store, ...items(21, 22, 2));
  progress.acknowledged = 22;
  await store.close();
}

async function snapshot(store: LogStore, at: SnapshotPosition, received = false): Promise<void> {
  const writer = new SnapshotWriter(new Keyspace(), [
    ['helios-index', String(at.index)],
    ['helios-term', String(at.term)],
  ]);
  const sink = await store.createSnapshot();
  writer.step(1);
  await sink.write(writer.drain());
  await sink.finish();
  await (received ? store.reset(at, sink) : store.replaceBase(at, sink));
}

/** Opens a copy of the directory and compares it with what was acknowledged. */
async function expectRecoverable(
  directory: string,
  progress: Progress,
  what: string,
): Promise<void> {
  const copy = `${temporaryDirectory()}/copy`;
  cpSync(directory, copy, { recursive: true, filter: (path) => !path.includes('helios.lock') });
  const { store, snapshot: base, records } = await openLogStore(storeOptions(copy));
  for (const { path } of store.files) expect(existsSync(path), what).toBe(true);
  await store.close();
  const from = base?.index ?? 0;
  expect(from, what).toBeGreaterThanOrEqual(progress.base);
  expect(from + records.length, what).toBeGreaterThanOrEqual(progress.acknowledged);
  expect(records.map(({ record }) => record.index)).toEqual(records.map((_, i) => from + i + 1));
}

const never = (): Promise<never> => new Promise(() => undefined);

describe('at any step', () => {
  it('a crash loses no acknowledged data', async () => {
    let points = 0;
    for (let finished = false; !finished; points++) {
      const directory = temporaryDirectory();
      const progress = { acknowledged: 0, base: 0 };
      let crash: () => void = () => undefined;
      const crashed = new Promise<void>((resolve) => {
        crash = resolve;
      });
      const stop = (): Promise<never> => {
        crash();
        return never();
      };
      const { disk, state } = limitedDisk(points, stop);
      const running = scenario(disk, directory, progress, () => undefined).then(() => {
        finished = true;
      });
      await Promise.race([running, crashed]);
      await Promise.allSettled(state.running);
      await expectRecoverable(directory, progress, `crash at operation ${points}`);
    }
    expect(points).toBeGreaterThan(40);
  });

  it('a fault is reported once, and nothing is acknowledged after it', async () => {
    const error = new DiskError('write', 'x', Object.assign(new Error(), { code: 'ENOSPC' }));
    for (let point = 0, finished = false; !finished; point++) {
      const directory = temporaryDirectory();
      const progress = { acknowledged: 0, base: 0 };
      const { disk, state } = limitedDisk(point, () => Promise.reject(error));
      const faults: unknown[] = [];
      let acknowledgedAtFault = -1;
      await new Promise<void>((resolve) => {
        const onFault = (fault: unknown): void => {
          acknowledgedAtFault = progress.acknowledged;
          faults.push(fault);
          setImmediate(resolve);
        };
        scenario(disk, directory, progress, onFault).then(
          () => {
            finished = true;
            resolve();
          },
          (fault: unknown) => {
            if (faults.length === 0) onFault(fault);
          },
        );
      });
      await Promise.allSettled(state.running);
      if (finished) break;
      expect(state.stopped).toBe(true);
      expect(faults, `fault at operation ${point}`).toEqual([error]);
      expect(progress.acknowledged).toBe(acknowledgedAtFault);
      await expectRecoverable(directory, progress, `fault at operation ${point}`);
    }
  });
});
