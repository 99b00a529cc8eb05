// Creates the Raft core from the state recovered from disk.

import { BASE_LEVEL } from '../../../base/feature-levels.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import { Rng } from '../../base/rng.js';
import type { Platform } from '../../platform/platform.js';
import { RaftCore } from '../../raft/core.js';
import { membershipOf } from '../../raft/membership.js';
import { leaseConfigOf } from '../../raft/read-lease.js';
import type { Membership, Roster } from '../../raft/types.js';
import type { ValueMemory } from '../../replica/open-value-file.js';
import type { EntryMaker } from '../../replica/writes/entry-maker.js';
import { BATCH_COST_MAX } from '../../replica/writes/proposals.js';
import { FULL_ENTRY_COST } from '../../replica/writes/sequencer.js';
import { givenClusterSettings, levelOfSetting } from '../../settings/cluster-settings.js';
import type { Config } from '../../settings/load.js';
import { UNAPPLIED_BYTES_MAX } from '../../storage/log-tail.js';
import { PIECE_BYTES } from '../../storage/log-writer.js';
import { RING_BYTES } from '../../storage/ring/commit-ring.js';
import type { OpenedMember } from './open-member.js';
import type { SettledMembers } from './settle-members.js';

/** The simulator makes these limits tiny, so that it reaches them often. */
export interface ReplicationLimits {
  readonly appendBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  /** Memory for committed entries that wait to be applied, after a restart or during catch-up. */
  readonly unappliedBytesMax: number;
  /** Bytes of a snapshot that are read and sent at a time. */
  readonly snapshotChunkBytes: number;
  /** Bytes of the log that are written and synced at a time. */
  readonly logPieceBytes: number;
  readonly ringBytes: number;
  /** The costs (PendingWrite.cost) at which a batch and an entry are closed. */
  readonly batchCostMax: number;
  readonly fullEntryCost: number;
  readonly valueMemory?: ValueMemory;
}

export const REPLICATION_LIMITS: ReplicationLimits = {
  appendBytesMax: 2 ** 20,
  // A lagging member gets a whole window in one turn, and encrypting it takes tens of ms.
  inflightMessagesMax: 16,
  uncommittedBytesMax: 2 ** 30,
  unappliedBytesMax: UNAPPLIED_BYTES_MAX,
  snapshotChunkBytes: 2 ** 21,
  logPieceBytes: PIECE_BYTES,
  ringBytes: RING_BYTES,
  batchCostMax: BATCH_COST_MAX,
  fullEntryCost: FULL_ENTRY_COST,
};

export const TICKS_PER_HEARTBEAT = 10;

/** Duration of one Raft tick. */
export function tickMsOf(config: Config): number {
  return Math.max(1, config.raftHeartbeatTimeout / TICKS_PER_HEARTBEAT);
}

export function electionTicksOf(config: Config): number {
  return Math.ceil(config.raftElectionTimeout / tickMsOf(config));
}

export interface CoreDeps {
  readonly config: Config;
  readonly limits: ReplicationLimits;
  readonly platform: Platform;
  readonly opened: OpenedMember;
  readonly settled: SettledMembers;
  readonly maker: EntryMaker;
  readonly firstRoster: (membership: Membership) => Roster;
}

export function startCore(deps: CoreDeps): RaftCore<LoggedRecord> {
  const { config, limits, platform, opened, settled, maker, firstRoster } = deps;
  const { hardState, applied, entries, uuid } = opened;
  const admission = settled.joining ? 'joining' : opened.admission;
  const voters = settled.joining ? [] : settled.members.map(({ id }) => id);
  const initial = { index: 0, term: 0, membership: membershipOf(voters, []) };
  return new RaftCore<LoggedRecord>(
    {
      id: config.raftNodeId,
      uuid,
      electionTicks: electionTicksOf(config),
      heartbeatTicks: TICKS_PER_HEARTBEAT,
      ...limits,
      ...(config.raftLeaseReads
        ? { lease: leaseConfigOf(config.raftElectionTimeout, platform.clock.monotonic()) }
        : {}),
    },
    {
      hardState,
      snapshot: opened.snapshot ?? initial,
      applied,
      entries,
      admission,
      firstRoster,
      storedCommitIndex: opened.storedCommitIndex,
      isSameBody: (a, b) => a.record.seed === b.record.seed,
    },
    new Rng(platform.entropy.seed48()),
    (kind, index, term, membership) => {
      // The first entry of a log also has the settings that the cluster begins with.
      const settings = index === 1 ? { settings: firstSettings(config, membership) } : {};
      const json = JSON.stringify({ ...membership, ...settings });
      const chunks = membership === null ? [] : [Buffer.from(json)];
      return maker.make({ index, term, kind, outOfMemory: false, runs: [] }, chunks);
    },
  );
}

/** Settings above the first entry's level are written later (server/configuration/). */
function firstSettings(config: Config, membership: Membership | null): string[] {
  const level = membership?.roster.level ?? BASE_LEVEL;
  return givenClusterSettings(config)
    .filter(([name]) => levelOfSetting(name) <= level)
    .flat();
}
