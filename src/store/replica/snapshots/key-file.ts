// Exports an RDB file for Redis replicas. It contains keys and functions, but no users or settings.

import { readBytes } from '../../../platform/files/disk.js';
import { Pacer } from '../../platform/pacer.js';
import { FUNCTIONS } from '../../storage/rdb/format.js';
import { SnapshotWriter } from '../../storage/rdb/snapshot-writer.js';
import type { SnapshotSink } from '../../storage/snapshot-sink.js';
import type { KeyFile } from '../group.js';
import type { GroupContext } from '../group-context.js';
import { SLICE_MS, writeInSlices } from './snapshot-walk.js';

/**
 * `begun` is called at the instant that the file captures. `onSlice` is called after each time
 * slice, and may throw to cancel. On failure the file is removed.
 */
export async function writeKeyFile(
  { machine, disk, clock }: Pick<GroupContext, 'machine' | 'disk' | 'clock'>,
  sink: SnapshotSink,
  isForValkey: boolean,
  begun: () => void,
  onSlice: () => void,
): Promise<KeyFile> {
  const functions = machine.scripting?.functions.dump() ?? [];
  const aux = [
    ['redis-ver', '7.2.4'],
    ['redis-bits', '64'],
    ['ctime', String(Math.floor(clock.now() / 1000))],
    ['aof-base', '0'],
    [FUNCTIONS, functions],
  ] as const;
  const writer = new SnapshotWriter(machine.keyspace, aux, isForValkey);
  begun();
  try {
    await writeInSlices(writer, sink, new Pacer(clock, SLICE_MS), onSlice);
    await sink.finish();
  } catch (error) {
    writer.abort();
    await sink.abort();
    throw error;
  }
  const file = await disk.open(sink.path, { create: false, readOnly: true });
  return {
    bytes: sink.bytes,
    read: (position, length) => readBytes(file, position, length),
    remove: async () => {
      await file.close();
      await disk.remove(sink.path);
    },
  };
}
