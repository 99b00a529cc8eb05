// Implements Group (group.ts) for the server: accepts or refuses reads and writes, and reports the
// group's status.

import {
  CONDITION,
  type ConditionSet,
  hasAny,
  REFUSES_DATA,
  REFUSES_READ_INDEX,
  REFUSES_WRITES,
} from '../../base/protocol/conditions.js';
import type { Machine } from '../machine/machine.js';
import { waitUntil } from '../platform/wait-until.js';
import type { RaftStatus } from '../raft/types.js';
import { DISK_FULL, REMOVED, refusalFor, TOO_STALE } from '../replica/errors.js';
import type {
  EntryPolicy,
  Group,
  GroupServices,
  GroupStatus,
  Latencies,
  MembershipStatus,
  PendingRead,
  PendingWrite,
  PersistenceStatus,
  Reports,
  WriteSource,
} from '../replica/group.js';
import { WAITING_BYTES_MAX } from '../replica/node.js';
import type { Reads } from '../replica/reads/reads.js';
import type { Replica } from '../replica/replica.js';
import type { WritePath } from '../replica/writes/write-path.js';
import type { ErrorReply } from '../resp/reply.js';
import type { Members } from '../supervision/membership/members.js';
import type { MemberSupervisor } from '../supervision/supervisor.js';
import type { MemberComponents } from './assemble.js';
import { TICKS_PER_HEARTBEAT } from './boot/start-core.js';

/** During shutdown, stop waiting for pending writes after this long without a leader. */
const LEADERLESS_DRAIN_MS = 500;

export class ServerPort implements Group {
  readonly machine: Machine;
  readonly entries: EntryPolicy;
  readonly services: GroupServices;
  readonly reports: Reports;
  readonly capacities: Group['capacities'];
  readonly #components: MemberComponents;
  readonly #replica: Replica;
  readonly #supervisor: MemberSupervisor;
  readonly #writes: WritePath;
  readonly #reads: Reads;
  readonly #members: Members;

  constructor(components: MemberComponents) {
    this.machine = components.machine;
    this.entries = components.writes;
    this.services = {
      snapshots: components.snapshotter,
      copies: components.copies,
      subscribers: components.subscribers,
      administer: (words) => components.supervisor.administration.run(words),
      whenCurrent: (run) => {
        components.reads.onCurrent = run;
      },
    };
    this.reports = components.supervisor.administration.reports;
    this.capacities = components.supervisor.capacities;
    this.#components = components;
    this.#replica = components.replica;
    this.#supervisor = components.supervisor;
    this.#writes = components.writes;
    this.#reads = components.reads;
    this.#members = components.supervisor.members;
  }

  now(): number {
    return this.#components.time.now();
  }

  safeExpiryTime(now: number): number {
    const { core } = this.#components;
    const { appliedIndex } = this.machine;
    if (!core.isAlone) return 0;
    if (core.lastIndex === appliedIndex) return now;
    // A pending write runs at its entry's timestamp, and may extend a key's TTL.
    const next = core.tailFrom(appliedIndex + 1).find(({ kind }) => kind === 'batch');
    return next?.body.record.time ?? now;
  }

  get appliedIndex(): number {
    return this.machine.appliedIndex;
  }

  get growthRefusal(): ErrorReply | null {
    return this.#supervisor.diskMonitor.groupFull ? DISK_FULL : null;
  }

  get isDiskLow(): boolean {
    return this.#supervisor.diskMonitor.groupLow;
  }

  get leads(): boolean {
    return this.#components.core.role === 'leader';
  }

  get confirmedAt(): number {
    return this.#components.leaderWatch.quorumContact.confirmedAt;
  }

  get isInContact(): boolean {
    const { leader, isAlone } = this.#components.core;
    const { silentTicks } = this.#components.leaderWatch;
    return leader !== '' && (isAlone || silentTicks < 1.5 * TICKS_PER_HEARTBEAT);
  }

  get isQuorumElecting(): boolean {
    return this.#supervisor.health.isQuorumElecting;
  }

  get removed(): boolean {
    return this.#members.gone;
  }

  get leaderId(): string {
    return this.#components.core.leader;
  }

  get canReadNow(): boolean {
    if (!this.#reads.isCurrent || this.#members.gone) return false;
    this.#components.readPath.updateLeaseClock();
    return this.#components.core.canReadNow;
  }

  get staleRefusal(): Group['staleRefusal'] {
    const { staleness } = this.#components;
    if (staleness.limitMs === 0 || this.canReadNow) return null;
    if (this.#members.gone) return REMOVED;
    const verdict = staleness.verdict();
    if (verdict === 'fresh') return null;
    return verdict === 'unknown' ? 'waits' : TOO_STALE;
  }

  get conditions(): ConditionSet {
    const { own } = this.#supervisor.health;
    // A value can be dropped in the middle of an entry, and a queued read may run right after it.
    return this.machine.keyspace.externalValues.dropped > 0
      ? own | CONDITION['values-dropped']
      : own;
  }

  get quarantine(): ErrorReply | null {
    return refusalFor(this.conditions & REFUSES_DATA);
  }

  get valueFileBytes(): number {
    return this.#components.values.fileBytes;
  }

  get waitingBytes(): number {
    return this.#writes.proposals.bytes;
  }

  write(write: PendingWrite): void {
    this.#replica.schedule();
    this.#writes.add(write);
    if (this.waitingBytes > WAITING_BYTES_MAX) this.#supervisor.health.refresh();
  }

  abandonWrites(sources: ReadonlySet<WriteSource>): void {
    this.#writes.proposals.abandonFrom(sources);
  }

  read(read: PendingRead): void {
    // A leader without a directory has no successor, so its memory may hold the only copy.
    const excused = this.leads ? CONDITION['directory-deleted'] : 0;
    const refusal = refusalFor(this.conditions & REFUSES_READ_INDEX & ~excused);
    if (refusal !== null) {
      this.#components.clock.endOfTurn(() => {
        read.onFailed(refusal);
        this.#components.hooks.onTurnEnd();
      });
      return;
    }
    this.#replica.schedule();
    this.#reads.add(read);
  }

  refusal(): ErrorReply | null {
    return refusalFor(this.conditions & REFUSES_WRITES);
  }

  status(): GroupStatus {
    this.#components.readPath.updateLeaseClock();
    const { core, nodeId, respAddress, links, space, integrity } = this.#components;
    const { members, diskMonitor, health, applicants } = this.#supervisor;
    const status = core.status();
    const { term, leader, commitIndex, appliedIndex, lastIndex, firstIndex, lease } = status;
    return {
      enabled: this.#components.raftEnabled,
      nodeId,
      role: roleName(status),
      leaderId: leader,
      leaderAddress:
        leader === nodeId ? respAddress : (links.identityOf(leader)?.respAddress ?? ''),
      term,
      commitIndex,
      appliedIndex,
      lastIndex,
      firstIndex,
      lease,
      behind: hasAny(health.own, CONDITION.behind),
      withdrawn: health.isWithdrawn(nodeId),
      voters: status.membership.voters.length,
      peers: members.list().filter(({ id }) => id !== nodeId),
      forwarded: this.#writes.forwarded,
      elections: this.#components.leaderWatch.elections,
      peerRefusals: links.refusals.counts,
      applicants: applicants.waiting,
      refusedBy: members.refusedBy,
      integrity: integrity.status(),
      disk: diskMonitor.status(space.freeBytes),
      links: {
        unreachable: links.unreachable,
        faults: links.faults,
        certificateExpiry: this.#components.net.certificateExpiry,
      },
    };
  }

  latencies(): Latencies {
    return { fsync: this.#components.store.fsyncMicros, ...this.#writes.timer.summary() };
  }

  membership(): MembershipStatus {
    return this.#members.status();
  }

  get clusterId(): string {
    return this.#members.clusterId;
  }

  hasMemberWithKey(key: string): boolean {
    return this.#members.hasMemberWithKey(key);
  }

  peerRuns(): ReadonlyMap<string, string> {
    return this.#members.peerRuns();
  }

  persistence(): PersistenceStatus {
    return this.#components.snapshotter.status();
  }

  /**
   * Refuses new work from now on. Resolves when the writes that were accepted are answered, at the
   * latest after `limitMs`, or earlier if there is no leader any more.
   */
  async drain(limitMs: number): Promise<void> {
    this.#supervisor.health.declare(CONDITION.stopping, true);
    const { clock, core } = this.#components;
    let ledAt = clock.monotonic();
    await waitUntil(clock, limitMs, () => {
      const now = clock.monotonic();
      if (core.leader !== '') ledAt = now;
      return this.waitingBytes === 0 || now - ledAt > LEADERLESS_DRAIN_MS;
    });
    this.abandon();
  }

  /** Refuses new writes, and fails pending writes with an unknown outcome. */
  abandon(): void {
    this.#supervisor.health.declare(CONDITION.stopping, true);
    this.#writes.proposals.failAll();
    this.#components.hooks.onTurnEnd();
  }
}

function roleName({ id, role, membership }: RaftStatus): GroupStatus['role'] {
  if (membership.learners.includes(id)) return 'Learner';
  if (role === 'leader') return 'Leader';
  return role === 'follower' ? 'Follower' : 'Candidate';
}
