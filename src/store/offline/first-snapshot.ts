// Writes a state machine's data as the first snapshot of a new single-node cluster.

import type { Keyspace } from '../keyspace/keyspace.js';
import type { Machine } from '../machine/machine.js';
import { membershipOf } from '../raft/membership.js';
import { NO_ROSTER } from '../raft/roster.js';
import { auxOf } from '../replica/snapshots/snapshot-aux.js';
import { StagedLogDirectory } from '../storage/foreign-data.js';
import type { LogStoreOptions } from '../storage/log-store.js';
import type { AuxFields } from '../storage/rdb/format.js';
import { SnapshotWriter } from '../storage/rdb/snapshot-writer.js';
import type { SnapshotSink } from '../storage/snapshot-sink.js';
import type { StableStore } from '../storage/stable-store.js';

export interface FirstSnapshotOptions {
  readonly nodeId: string;
  /** The id of the new cluster. */
  readonly clusterId: string;
  readonly store: LogStoreOptions;
  readonly stable: StableStore;
  /** Unix time in ms. Keys that have expired by then are skipped. */
  readonly now: number;
}

const KEYS_PER_STEP = 1024;
const ORIGINS_AUX_KEY = 'helios-part-origins';

/**
 * The snapshot keeps the machine's index and term, and replaces the log on disk. Deduplication
 * state is dropped, because no old member can write to the new cluster.
 */
export async function writeFirstSnapshot(
  machine: Machine,
  { nodeId: id, clusterId, store, stable, now }: FirstSnapshotOptions,
): Promise<void> {
  // Entry 1 initializes a cluster, so the log must continue after it.
  machine.appliedIndex = Math.max(machine.appliedIndex, 1);
  machine.appliedTerm = Math.max(machine.appliedTerm, 1);
  machine.time = Math.max(machine.time, now);
  machine.deleteExpired(Number.MAX_SAFE_INTEGER);
  const { parts, termHistory: _, ...position } = machine.dumpState();
  const members = [{ id, uuid: store.owner, key: '', address: '', promote: true }];
  const roster = { ...NO_ROSTER, clusterId, members, level: machine.level };
  const meta = { ...position, membership: membershipOf([id], [], roster) };
  const aux = auxOf(meta, { ...position, parts: { ...parts, [ORIGINS_AUX_KEY]: [] } });
  const adoption = await StagedLogDirectory.begin(store);
  await writeSnapshot(machine.keyspace, aux, adoption.sink);
  const { hardState } = await stable.load();
  const { term, vote } = hardState;
  await stable.saveHardState(Math.max(term, position.term), term > 0 ? vote : '');
  await adoption.commit(position);
}

/** Writes the file without pacing, because no clients are being served. */
export async function writeSnapshot(
  keyspace: Keyspace,
  aux: AuxFields,
  sink: SnapshotSink,
): Promise<void> {
  const writer = new SnapshotWriter(keyspace, aux);
  for (let done = false; !done;) {
    done = writer.step(KEYS_PER_STEP);
    await sink.write(writer.drain());
    writer.reuse();
  }
  await sink.finish();
}
