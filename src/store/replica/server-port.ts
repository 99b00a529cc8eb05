// Implements Group (group.ts) for the server: accepts or refuses reads and writes, and reports the
// group's status.

import { waitUntil } from '../../platform/wait-until.js';
import type { Machine } from '../machine/machine.js';
import type { RaftStatus } from '../raft/types.js';
import type { ErrorReply } from '../resp/reply.js';
import type { GroupParts } from './assemble.js';
import {
  BUSY,
  CLUSTER_DOWN,
  DIRECTORY_DELETED,
  DISK_BLOCKED,
  DISK_FULL,
  DIVERGED,
  NODE_LAGGING,
  QUARANTINED,
  REMOVED,
  REPLICA_TOO_SMALL,
  SHUTTING_DOWN,
  TOO_STALE,
  VALUES_DROPPED,
} from './errors.js';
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
} from './group.js';
import type { Members } from './membership/members.js';
import type { Reads } from './reads.js';
import type { Replica } from './replica.js';
import type { WritePath } from './writes/write-path.js';

/** Bytes of clients' writes that may wait on this node; beyond them new writes are refused. */
const WAITING_BYTES_MAX = 512 * 2 ** 20;

/** During shutdown, stop waiting for pending writes after this long without a leader. */
const LEADERLESS_DRAIN_MS = 500;

export class ServerPort implements Group {
  readonly machine: Machine;
  readonly entries: EntryPolicy;
  readonly services: GroupServices;
  readonly reports: Reports;
  readonly capacities: Group['capacities'];
  readonly #parts: GroupParts;
  readonly #replica: Replica;
  readonly #writes: WritePath;
  readonly #reads: Reads;
  readonly #members: Members;
  #stopping = false;

  constructor(parts: GroupParts) {
    this.machine = parts.machine;
    this.entries = parts.writes;
    this.services = {
      snapshots: parts.own,
      copies: parts.copies,
      subscribers: parts.subscribers,
      administer: (words) => parts.administration.run(words),
      whenCurrent: (run) => this.#whenCurrent(run),
    };
    this.reports = parts.administration.reports;
    this.capacities = parts.capacities;
    this.#parts = parts;
    this.#replica = parts.replica;
    this.#writes = parts.writes;
    this.#reads = parts.reads;
    this.#members = parts.members;
  }

  now(): number {
    return this.#parts.time.now();
  }

  safeExpiryTime(now: number): number {
    const { core } = this.#parts;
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
    return this.#parts.diskMonitor.groupFull ? DISK_FULL : null;
  }

  get isDiskLow(): boolean {
    return this.#parts.diskMonitor.groupLow;
  }

  get leads(): boolean {
    return this.#parts.core.role === 'leader';
  }

  get confirmedAt(): number {
    return this.#replica.quorumContact.confirmedAt;
  }

  get removed(): boolean {
    return this.#members.gone;
  }

  get leaderId(): string {
    return this.#parts.core.leader;
  }

  #whenCurrent(run: () => void): void {
    // A read may have finished while the server was still starting.
    if (this.#reads.isCurrent) run();
    else this.#reads.onCurrent = run;
  }

  get canReadNow(): boolean {
    if (!this.#reads.isCurrent || this.#members.gone) return false;
    this.#replica.updateLeaseClock();
    return this.#parts.core.canReadNow;
  }

  get staleRefusal(): Group['staleRefusal'] {
    const { staleness } = this.#parts;
    if (staleness.limitMs === 0 || this.canReadNow) return null;
    if (this.#members.gone) return REMOVED;
    const verdict = staleness.verdict();
    if (verdict === 'fresh') return null;
    return verdict === 'unknown' ? 'waits' : TOO_STALE;
  }

  get quarantine(): ErrorReply | null {
    const { integrity, ownCluster, capacities } = this.#parts;
    if (this.#parts.fence.cause === 'diverged') return DIVERGED;
    if (capacities.outgrown) return REPLICA_TOO_SMALL;
    if (this.machine.keyspace.externalValues.dropped > 0) return VALUES_DROPPED;
    return integrity.quarantined ? QUARANTINED : ownCluster.refusal;
  }

  get valueFileBytes(): number {
    return this.#parts.values.fileBytes;
  }

  get waitingBytes(): number {
    return this.#writes.proposals.bytes;
  }

  write(write: PendingWrite): void {
    this.#replica.scheduleRequest();
    this.#writes.add(write);
  }

  read(read: PendingRead): void {
    const refusal = this.#readRefusal;
    if (refusal !== null) {
      this.#parts.clock.endOfTurn(() => {
        read.onFailed(refusal);
        this.#parts.onTurnEnd();
      });
      return;
    }
    this.#replica.scheduleRequest();
    this.#reads.add(read);
  }

  get #readRefusal(): ErrorReply | null {
    if (this.#members.gone) return REMOVED;
    if (this.#parts.directory.isDeleted && !this.leads) return DIRECTORY_DELETED;
    return this.#parts.lag.behind ? NODE_LAGGING : null;
  }

  refusal(): ErrorReply | null {
    if (this.#stopping) return SHUTTING_DOWN;
    if (this.quarantine !== null) return this.quarantine;
    if (this.#parts.directory.isDeleted) return DIRECTORY_DELETED;
    if (this.#parts.space.blocked) return DISK_BLOCKED;
    if (this.#members.gone) return REMOVED;
    if (this.#parts.lag.behind) return NODE_LAGGING;
    if (this.waitingBytes > WAITING_BYTES_MAX) return BUSY;
    return this.#replica.leaderless ? CLUSTER_DOWN : null;
  }

  status(): GroupStatus {
    this.#replica.updateLeaseClock();
    const { core, nodeId, respAddress, links, members } = this.#parts;
    const { diskMonitor, space, integrity, lag, applicants } = this.#parts;
    const status = core.status();
    const { term, leader, commitIndex, appliedIndex, lastIndex, firstIndex, lease } = status;
    return {
      enabled: this.#parts.raftEnabled,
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
      behind: lag.behind,
      unsure: lag.unsure,
      voters: status.membership.voters.length,
      peers: members.list().filter(({ id }) => id !== nodeId),
      forwarded: this.#writes.forwarded,
      elections: this.#replica.elections,
      peerRefusals: links.refusals.counts,
      applicants: applicants.waiting,
      refusedBy: members.refusedBy,
      integrity: integrity.status(),
      disk: diskMonitor.status(space.freeBytes),
      links: {
        unreachable: links.unreachable,
        faults: links.faults,
        certificateExpiry: this.#parts.net.certificateExpiry,
      },
    };
  }

  latencies(): Latencies {
    return { fsync: this.#parts.store.fsyncMicros, ...this.#writes.timer.summary() };
  }

  membership(): MembershipStatus {
    return this.#members.status();
  }

  persistence(): PersistenceStatus {
    return this.#parts.own.status();
  }

  /**
   * Refuses new work from now on. Resolves when the writes that were accepted are answered, at the
   * latest after `limitMs`, or earlier if there is no leader any more.
   */
  async drain(limitMs: number): Promise<void> {
    this.#stopping = true;
    const { clock, core } = this.#parts;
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
    this.#stopping = true;
    this.#writes.proposals.failAll();
    this.#parts.onTurnEnd();
  }
}

function roleName({ id, role, membership }: RaftStatus): GroupStatus['role'] {
  if (membership.learners.includes(id)) return 'Learner';
  if (role === 'leader') return 'Leader';
  return role === 'follower' ? 'Follower' : 'Candidate';
}
