// The data path as its supervisor uses it, like `raft.Node` in etcd. The supervisor reads the
// group's state, and changes its members and its leader. It cannot step the core, append writes,
// apply entries or touch the files. observer.ts is the opposite direction.

import { CONDITION, type ConditionSet } from '../../base/protocol/conditions.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { RaftCore } from '../raft/core.js';
import type { LogStore } from '../storage/log-store.js';
import type { ClusterTime } from './cluster-time.js';
import type { DirectoryWatch } from './directory-watch.js';
import type { GroupContext } from './group-context.js';
import type { LeaderWatch } from './leader-watch.js';
import type { LagMonitor } from './reads/lag-monitor.js';
import type { Integrity } from './snapshots/integrity.js';
import type { Snapshotter } from './snapshots/snapshotter.js';
import type { DurableStream } from './writes/durable-stream.js';
import type { WritePath } from './writes/write-path.js';

export type SupervisedCore = Pick<
  RaftCore<LoggedRecord>,
  // State.
  | 'id'
  | 'role'
  | 'term'
  | 'leader'
  | 'admission'
  | 'status'
  | 'lastIndex'
  | 'lastTerm'
  | 'commitIndex'
  | 'isCommitted'
  | 'membership'
  | 'committedMembership'
  | 'membershipSettled'
  | 'isAlone'
  // Commands. Call `ReplicaNode.schedule` after those that produce messages.
  | 'proposeMembership'
  | 'recover'
  | 'transferLeadership'
  | 'resign'
  | 'stalled'
  | 'mayBootstrap'
>;

export interface ReplicaNodeDeps
  extends Pick<GroupContext, 'core' | 'machine' | 'store' | 'schedule'> {
  readonly time: ClusterTime;
  readonly writes: WritePath;
  readonly durable: DurableStream;
  readonly lag: LagMonitor;
  readonly leaderWatch: LeaderWatch;
  readonly integrity: Integrity;
  readonly snapshotter: Snapshotter;
  readonly directory: DirectoryWatch;
}

/** Bytes of clients' writes that may wait on this node. */
export const WAITING_BYTES_MAX = 512 * 2 ** 20;

export class ReplicaNode {
  readonly core: SupervisedCore;
  /** Schedules a turn. Call it after giving the core or the links new work. */
  readonly schedule: () => void;
  readonly flushCounters: Pick<LogStore, 'flushes' | 'blockedMs'>;
  readonly #deps: ReplicaNodeDeps;

  constructor(deps: ReplicaNodeDeps) {
    this.#deps = deps;
    this.core = deps.core;
    this.schedule = deps.schedule;
    this.flushCounters = deps.store;
  }

  /** The conditions of this member that the data path detects. */
  get conditions(): ConditionSet {
    const { core, machine, writes, lag, leaderWatch, integrity, directory } = this.#deps;
    let found = 0;
    if (machine.keyspace.externalValues.dropped > 0) found |= CONDITION['values-dropped'];
    if (integrity.quarantined) found |= CONDITION.quarantined;
    if (directory.isDeleted) found |= CONDITION['directory-deleted'];
    if (lag.behind) found |= CONDITION.behind;
    if (lag.unsure) found |= CONDITION['lag-unknown'];
    if (writes.proposals.bytes > WAITING_BYTES_MAX) found |= CONDITION.overloaded;
    if (leaderWatch.leaderless) found |= CONDITION.leaderless;
    if (!core.hearsLeader) found |= CONDITION.electing;
    if (core.admission !== 'admitted') found |= CONDITION.joining;
    return found;
  }

  get requestTimeoutMs(): number {
    return this.#deps.leaderWatch.requestTimeoutMs;
  }

  get appliedIndex(): number {
    return this.#deps.machine.appliedIndex;
  }

  /**
   * Whether the node has keys or users, or pending writes that may create them. The node's own
   * writes, such as its configured password, do not count.
   */
  get hasData(): boolean {
    const { core, machine } = this.#deps;
    const { keyspace, users, appliedIndex } = machine;
    const isBeingWritten = core.tailFrom(appliedIndex + 1).some(({ kind }) => kind === 'batch');
    return isBeingWritten || keyspace.size > 0 || users.all.length > 1;
  }

  get dataSize(): Pick<Keyspace, 'bytes' | 'externalBytes' | 'total'> {
    return this.#deps.machine.keyspace;
  }

  /** The cluster time of the log's last entry, which is 0 before the first write, and its age. */
  get lastEntry(): { readonly time: number; readonly ageMs: number } {
    const { core, machine, time } = this.#deps;
    const at = core.tailFrom(core.lastIndex)[0]?.body.record.time ?? machine.time;
    return { time: at, ageMs: at === 0 ? 0 : Math.max(0, time.now() - at) };
  }

  /** Changes when a flush ends or makes progress; null while none is under way. */
  get flushProgress(): number | null {
    const { durable, store } = this.#deps;
    return durable.oldest === null ? null : durable.oldest + store.steps;
  }

  /** True if more data would leave this node no room for a snapshot. */
  get isCompactionAtRisk(): boolean {
    return this.#deps.snapshotter.isCompactionAtRisk;
  }

  /** Sets the bytes of external strings that the disks of all voters can hold. */
  limitDisk(bytes: number): void {
    this.#deps.machine.limitDisk(bytes);
  }

  /** Leader: appends an empty entry. Returns its index, or 0 if it cannot be appended. */
  proposeProbe(): number {
    return this.#deps.writes.proposeEmpty('tick');
  }
}
