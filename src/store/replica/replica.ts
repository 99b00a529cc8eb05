// Drives one Raft group on this node: feeds input to the core and executes the core's output. Work
// is batched in turns, which run at the end of an event-loop iteration. A turn handles a role
// change, forwards and appends new writes, requests a read index, executes each Ready, applies
// committed entries, flushes replies, and runs pending reads speculatively. A turn never blocks;
// completed disk or network I/O starts the next turn. Only messages that another member's reads
// wait for are sent between turns.

import { assert } from '../../base/assert.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Machine } from '../machine/machine.js';
import type { PeerLinks } from '../peer/links.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import type { Ready } from '../raft/ready.js';
import type { RoleChange } from '../raft/types.js';
import { hasArgumentOf } from '../resp/request.js';
import { LARGE_VALUE_BYTES } from '../storage/ring/frame-budget.js';
import type { StableStore } from '../storage/stable-store.js';
import type { DiskMonitor } from '../supervision/health/disk-monitor.js';
import type { GroupHealth } from '../supervision/health/group-health.js';
import type { Leadership } from '../supervision/health/leadership.js';
import type { Administration } from '../supervision/membership/administration.js';
import type { OwnCluster } from '../supervision/membership/cluster-expansion.js';
import type { Fence } from '../supervision/membership/fence.js';
import type { Formation } from '../supervision/membership/formation.js';
import type { LeaderChanges } from '../supervision/membership/leader-changes.js';
import type { Members } from '../supervision/membership/members.js';
import type { Capacities } from './capacity.js';
import type { ClusterTime } from './cluster-time.js';
import type { DirectoryWatch } from './directory-watch.js';
import { lostLogError, unsyncedLogError } from './errors.js';
import type { GroupContext } from './group-context.js';
import { announceHistory } from './history-check.js';
import type { Pacing } from './pacing.js';
import { QuorumContact } from './quorum-contact.js';
import type { LagMonitor } from './reads/lag-monitor.js';
import type { Reads } from './reads/reads.js';
import { FIRST_PROBE_ID, type Staleness } from './reads/staleness.js';
import { ReplicaTimers } from './replica-timers.js';
import type { RingActivation } from './ring-activation.js';
import type { Integrity } from './snapshots/integrity.js';
import type { ServedSnapshots } from './snapshots/served-snapshots.js';
import type { OwnSnapshots } from './snapshots/snapshotter.js';
import type { StateTransfer } from './snapshots/state-transfer.js';
import type { SubscriberCounts } from './subscriber-counts.js';
import type { ValueMaintenance } from './value-maintenance.js';
import type { VoterClocks } from './voter-clocks.js';
import type { Applier } from './writes/applier.js';
import type { ApplyBackpressure } from './writes/apply-backpressure.js';
import type { DurableStream } from './writes/durable-stream.js';
import type { Thrift } from './writes/thrift.js';
import type { WritePath } from './writes/write-path.js';

/** The replica's dependencies; see assemble.ts. */
export interface ReplicaParts extends GroupContext {
  /** Duration of one Raft tick. */
  readonly tickMs: number;
  /** How long a client waits for a write or a linearizable read. */
  readonly requestTimeoutMs: number;
  /** Lease reads are enabled, so the core needs the current time. */
  readonly leaseReads: boolean;
  readonly stable: StableStore;
  readonly members: Members;
  readonly capacities: Capacities;
  readonly changes: LeaderChanges;
  readonly administration: Administration;
  readonly formation: Formation;
  readonly ownCluster: OwnCluster;
  readonly time: ClusterTime;
  readonly clocks: VoterClocks;
  readonly pacing: Pacing;
  readonly thrift: Thrift;
  readonly writes: WritePath;
  readonly reads: Reads;
  readonly durable: DurableStream;
  readonly applier: Applier;
  readonly backpressure: ApplyBackpressure;
  readonly diskMonitor: DiskMonitor;
  readonly health: GroupHealth;
  readonly leadership: Leadership;
  readonly directory: DirectoryWatch;
  readonly ring: RingActivation;
  readonly fence: Fence;
  readonly lag: LagMonitor;
  readonly staleness: Staleness;
  readonly integrity: Integrity;
  readonly own: OwnSnapshots;
  readonly served: ServedSnapshots;
  readonly transfer: StateTransfer;
  readonly values: ValueMaintenance;
  readonly subscribers: SubscriberCounts;
  /** Submits the client requests that have arrived, so that this turn includes them. */
  readonly onTurnStart: () => void;
  /** The replies of this turn are complete: write them out. */
  readonly onTurnEnd: () => void;
  /** Called when local clients may have missed entries, and so messages or invalidations. */
  readonly onGap: () => void;
}

/** Requests or disk writes that take longer wake the replica, which then polls for timeouts. */
const QUIET_PENDING_MS = 50;
/** The replica wakes if the log grows by more than this between polls, which trim its memory. */
const QUIET_LOG_BYTES = 256 * 1024;
/** Caps the ticks that one sleep adds to the disk-stall timer: a long script may have run. */
const DISK_TICKS_MAX = 15;

export class Replica {
  /** Ms a client waits for a write or a linearizable read before it gets an error. */
  requestTimeoutMs: number;
  /** Elections this node has started. */
  elections = 0;
  /** Ticks since the last Raft message from another member. */
  silentTicks = 0;
  readonly timers: ReplicaTimers;
  readonly quorumContact: QuorumContact;
  readonly #parts: ReplicaParts;
  readonly #core: RaftCore<LoggedRecord>;
  readonly #machine: Machine;
  readonly #clock: Clock;
  readonly #links: PeerLinks;
  readonly #members: Members;
  readonly #writes: WritePath;
  readonly #reads: Reads;
  readonly #pacing: Pacing;
  readonly #onTurn = (): void => {
    this.#turnScheduled = false;
    this.#runTurn();
  };
  readonly #transfer: StateTransfer;
  #turnScheduled = false;
  #inTurn = false;
  /** When this node noticed that it has no leader, in monotonic ms; Infinity while it has one. */
  #leaderLostAt: number;
  #wasLeaderless = false;
  /**
   * Uptime excluding sleep and event-loop stalls, such as long scripts. Client timeouts use this
   * clock, so that a stall does not expire all of them at once.
   */
  #awakeMs = 0;
  #logBytesAtLastPoll = 0;
  /** Since when requests or disk writes have been pending, in monotonic ms. */
  #pendingSince = Number.POSITIVE_INFINITY;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.requestTimeoutMs = parts.requestTimeoutMs;
    this.#core = parts.core;
    this.#machine = parts.machine;
    this.#clock = parts.clock;
    this.#links = parts.links;
    this.#members = parts.members;
    this.#writes = parts.writes;
    this.#reads = parts.reads;
    this.#pacing = parts.pacing;
    this.#transfer = parts.transfer;
    this.#leaderLostAt = parts.clock.monotonic();
    this.quorumContact = new QuorumContact(parts.core);
    this.timers = new ReplicaTimers({
      clock: parts.clock,
      tickMs: parts.tickMs,
      core: parts.core,
      announceSleep: (ms) => parts.links.liveness.sleepUntil(parts.clock.now() + ms),
      isQuiet: (now) => this.#isQuiet(now),
      tick: (ticks) => this.#tick(ticks),
      flush: () => this.flushImmediately(),
      poll: (elapsedMs) => this.#poll(elapsedMs),
    });
  }

  /** Call once the links and the storage are ready. */
  start(): void {
    this.#parts.health.refresh();
    this.timers.start();
    this.schedule();
  }

  stop(): void {
    this.timers.stop();
    void this.#links.liveness.stop();
    this.#writes.stop();
    this.#pacing.stop();
    this.#parts.values.stop();
    this.#turnScheduled = true;
  }

  /** Schedules a turn. Call it after giving the core, the links or a queue new work. */
  schedule(): void {
    if (this.#turnScheduled) return;
    this.#turnScheduled = true;
    this.#clock.endOfTurn(this.#onTurn);
  }

  /** Call after an acknowledgement or announcement. Only one that completes a quorum needs a turn. */
  afterAcknowledgement(): void {
    if (this.#needsTurn) this.schedule();
    else this.flushImmediately();
  }

  /**
   * Sends the core's messages immediately, without the cost or the delay of a full turn. If
   * a turn is running or scheduled, the turn sends them instead.
   */
  flushImmediately(): void {
    if (this.#turnScheduled || this.#inTurn || this.timers.stopped) {
      this.schedule();
      return;
    }
    this.#inTurn = true;
    try {
      this.#processReady();
      this.#links.flush();
      this.#inTurn = false;
      if (this.#core.commitIndex > this.#machine.appliedIndex) this.schedule();
      this.timers.endTurn();
    } catch (error) {
      this.#parts.fatal(error);
    }
  }

  /** No leader has been known for longer than a client waits. */
  get leaderless(): boolean {
    if (this.#core.leader !== '') return false;
    return this.#clock.monotonic() - this.#leaderLostAt > this.requestTimeoutMs;
  }

  /** Updates the core's clock. Call this before each use of the read lease. */
  updateLeaseClock(): void {
    if (this.#parts.leaseReads) this.#core.advance(this.#clock.monotonic());
  }

  #runTurn(): void {
    // A turn that a disk completion runs leaves the scheduled turn in place.
    const isAnotherScheduled = this.#turnScheduled;
    this.#turnScheduled = true;
    this.timers.catchUp();
    if (this.timers.stopped) return;
    this.#parts.onTurnStart();
    this.#turnScheduled = isAnotherScheduled;
    this.#inTurn = true;
    try {
      const now = this.#clock.monotonic();
      if (this.#core.hasRoleChange) this.#processReady();
      this.#submitWrites(now);
      this.#processReady();
      if (this.#pacing.sendsReads(this.#reads.waiting, this.#reads.inFlight, now)) {
        this.#reads.dispatch(this.#awakeMs);
        this.#processReady();
      }
      this.#parts.backpressure.release();
      this.#transfer.dropUnwanted();
      this.#parts.subscribers.flush();
      this.#links.flush();
      this.#members.updateLinks();
      assert(!this.#core.hasRoleChange, 'a role change is handled before entries are applied');
      this.#applyCommitted();
      this.#parts.health.refresh();
      this.#inTurn = false;
      this.#parts.onTurnEnd();
      if (!this.#isDataReplaced) this.#reads.runEarly(this.#machine.appliedIndex);
      if (this.timers.asleep) this.#parts.diskMonitor.timeFlush(0);
      this.timers.endTurn();
    } catch (error) {
      this.#parts.fatal(error);
    }
  }

  #submitWrites(now: number): void {
    const { lag } = this.#parts;
    const { lastIndex, role } = this.#core;
    assert(!this.#core.hasRoleChange, 'a role change is handled before writes are submitted');
    lag.turn(now, this.timers.asleep);
    this.#writes.beginTurn(now, this.requestTimeoutMs);
    if (!lag.unsure) this.#writes.forward();
    this.#writes.append(now);
    assert(role === 'leader' || this.#core.lastIndex === lastIndex, 'only a leader appends writes');
  }

  /** Executes each Ready until the core has none left. */
  #processReady(): void {
    this.updateLeaseClock();
    for (let ready = this.#core.takeReady(); ready !== null; ready = this.#core.takeReady()) {
      if (ready.fault !== '') this.#onFault(ready.fault);
      if (ready.change !== null) this.#onRoleChange(ready.change);
      for (const message of ready.messages) this.#parts.backpressure.send(message);
      this.#makeDurable(ready);
      for (const { id, index } of ready.reads) {
        if (id < 0) this.#parts.lag.answered(id, index);
        else if (id >= FIRST_PROBE_ID) this.#parts.staleness.answered(id, index);
        else this.#reads.answered(id, index, this.#machine.appliedIndex);
      }
      // This follows the answers, because they may still be those of the previous leader.
      if (ready.change !== null) this.#dropUncommittedReadIndexes();
      for (const peer of ready.sendSnapshotTo) void this.#parts.served.sendTo(peer);
      if (ready.snapshot !== null) this.#transfer.install(ready.snapshot);
    }
  }

  /** A read index may name an entry that the next leader lacks (raft/announcements.ts). */
  #dropUncommittedReadIndexes(): void {
    const { commitIndex } = this.#core;
    this.#reads.retryAbove(commitIndex);
    this.#parts.lag.retryAbove(commitIndex);
  }

  #onFault(fault: string): void {
    const { store, fence, nodeId } = this.#parts;
    // Without a sync for each write, a quorum may lose entries in a power failure. The operator has
    // accepted that, so this node rejoins by itself.
    if (store.fsync !== 'every') throw unsyncedLogError(fault, nodeId, store.fsync);
    if (!this.#core.hasDiverged) throw lostLogError(fault, nodeId);
    fence.raise('diverged', fault);
  }

  #onRoleChange(change: RoleChange): void {
    const { logger, nodeId } = this.#parts;
    logRole(logger, change, nodeId, this.#core.votesGranted);
    if (change.role === 'candidate') this.elections++;
    this.timers.stayAwake();
    this.quorumContact.reset();
    this.#leaderLostAt =
      change.leader === '' ? Math.min(this.#leaderLostAt, this.#clock.monotonic()) : Infinity;
    // Update the liveness thread now, because a long command may block the next tick.
    this.#links.tick(change.term, change.leader);
    announceHistory(this.#parts, allMembers(this.#core.membership));
    this.#parts.clocks.poll();
    this.#writes.roleChanged();
    this.schedule();
  }

  #makeDurable(ready: Ready<LoggedRecord>): void {
    const { hardState, entries, afterDurable, token, admitted } = ready;
    const nothing = hardState === null && entries.length === 0 && afterDurable.length === 0;
    if (nothing && !admitted) return;
    const { time, durable, stable, fatal } = this.#parts;
    const records = entries.map(({ index, term, kind, body }) => {
      // Admission is recorded durably, and an admitted member without a log may not vote.
      const mustSync = kind === 'config';
      const { bytes, record } = body;
      const hasLargeValue = kind === 'batch' && hasArgumentOf(record.payload, LARGE_VALUE_BYTES);
      return { index, term, bytes, endsSegment: kind === 'checkpoint', mustSync, hasLargeValue };
    });
    for (const entry of entries) {
      time.note(entry.body.record.time);
      if (entry.kind === 'config') this.timers.stayAwake();
    }
    durable.submit(hardState, records, () => {
      // A stopped replica must not send: its directory may belong to another member by now.
      if (this.timers.stopped) return;
      for (const message of afterDurable) this.#parts.backpressure.send(message);
      if (token !== 0) this.#core.appended(token);
      if (admitted) stable.saveAdmitted().catch(fatal);
      // Process the completion now instead of at the end of the event-loop iteration.
      if (this.#inTurn) this.schedule();
      else this.#afterDiskWrite();
    });
  }

  #afterDiskWrite(): void {
    // A turn's messages must leave before it applies entries. If they waited behind a long command,
    // the other members would run that command afterwards instead of in parallel.
    if (this.#core.commitIndex > this.#machine.appliedIndex && this.#links.isWriting) {
      this.schedule();
      return;
    }
    const isIdle = this.#parts.durable.oldest === null && !this.#turnScheduled;
    if (!isIdle || this.#needsTurn) {
      this.#runTurn();
      return;
    }
    this.timers.catchUp();
    this.flushImmediately();
  }

  /** True while a snapshot is being installed, or quarantined data is waiting for one. */
  get #isDataReplaced(): boolean {
    return this.#transfer.installing || this.#core.quarantined;
  }

  #applyCommitted(): void {
    if (this.#isDataReplaced) return;
    const { applier, integrity, own } = this.#parts;
    if (applier.isBlocked) {
      this.#parts.values.requestSnapshot();
      return;
    }
    const before = this.#machine.appliedIndex;
    this.#writes.timer.committed(this.#core.commitIndex);
    own.trimMemoryIfAlone();
    if (!applier.run()) this.schedule();
    const applied = this.#machine.appliedIndex;
    if (integrity.applied(applied)) this.#writes.quarantineEnded();
    if (applied === before) return;
    assert(applied <= this.#core.applicableIndex, 'applied entries are committed and durable');
    this.#writes.applied(applied);
    this.#reads.applied(applied);
    this.#parts.administration.appliedQueries.applied();
    this.#snapshotIfDue();
    if (applied > before + 1 || this.#needsTurn || this.#links.hasFrames) this.schedule();
  }

  /** False if a turn would only execute the core's output, or do what can wait for a poll. */
  get #needsTurn(): boolean {
    if (this.#writes.hasQueued || this.#hasReads) return true;
    if (this.#core.commitIndex > this.#machine.appliedIndex) return true;
    const { lag, backpressure } = this.#parts;
    return lag.unsure || backpressure.isHolding;
  }

  get #hasReads(): boolean {
    return this.#reads.waiting > 0 || this.#reads.isPending;
  }

  /** A snapshot would crash a node without a directory, and change the files of a diverged one. */
  #snapshotIfDue(): void {
    const { directory, fence, own } = this.#parts;
    if (!directory.isDeleted && fence.cause !== 'diverged') own.takeIfDue();
  }

  /** True if nothing is in progress that relies on frequent polls or turns. */
  #isQuiet(now: number): boolean {
    const { core, lag, own, durable, store, staleness, subscribers, integrity } = this.#parts;
    const isPending =
      this.#writes.proposals.bytes > 0 || this.#reads.isPending || durable.oldest !== null;
    this.#pendingSince = isPending ? Math.min(this.#pendingSince, now) : Number.POSITIVE_INFINITY;
    if (now - this.#pendingSince > QUIET_PENDING_MS) return false;
    if (store.logBytes - this.#logBytesAtLastPoll > QUIET_LOG_BYTES) return false;
    if (own.running || this.#transfer.installing || integrity.quarantined) return false;
    if (subscribers.isSyncing || this.#links.liveness.isDelayed || this.#members.gone) return false;
    if (lag.unsure || lag.behind || (staleness.limitMs > 0 && !core.isAlone)) return false;
    if (core.role === 'leader') return core.membershipSettled && !this.#parts.clocks.awaited;
    return core.leader !== '';
  }

  #tick(ticks: number): void {
    this.silentTicks += ticks;
    this.updateLeaseClock();
    // A removed leader keeps ticking, so that it notices the loss of its quorum. A fenced sole
    // member must elect itself to replay its log, which has the users who may lift the fence.
    const rests = this.#members.gone && this.#core.role !== 'leader' && !this.#core.isAlone;
    this.#parts.formation.poll();
    const { asleep } = this.timers;
    if (asleep && this.#core.role === 'leader' && ticks >= this.#core.idleTicks) {
      this.quorumContact.beforeHeartbeat(this.#clock.monotonic());
    }
    for (let tick = 0; tick < ticks && !rests; tick++) this.#core.tick();
    const diskTicks = asleep ? Math.min(ticks, DISK_TICKS_MAX) : ticks;
    this.#parts.diskMonitor.tick(diskTicks);
    this.#parts.leadership.tick(diskTicks * this.#parts.tickMs);
    this.#links.tick(this.#core.term, this.#core.leader);
    if (!asleep) this.schedule();
  }

  #poll(elapsedMs: number): void {
    const { own, integrity, changes, administration, clocks } = this.#parts;
    const now = this.#clock.monotonic();
    this.#awakeMs += elapsedMs;
    this.#logBytesAtLastPoll = this.#parts.store.logBytes;
    const before = this.#awakeMs - this.requestTimeoutMs;
    this.#reads.poll(this.#awakeMs, before);
    this.#parts.staleness.poll(now);
    this.#writes.poll(this.#awakeMs, before, this.leaderless);
    this.#snapshotIfDue();
    own.trimMemory();
    const wasRemoved = this.#members.poll();
    this.#parts.health.refresh();
    if (wasRemoved) {
      this.#writes.proposals.failAll();
      this.#parts.onGap();
    }
    this.#reportLeaderLoss();
    clocks.poll();
    this.#parts.capacities.poll();
    changes.poll();
    integrity.poll();
    administration.poll();
    this.#parts.ownCluster.poll();
    this.#parts.values.poll();
    this.#parts.health.poll(now);
    this.#parts.leadership.poll(now);
    this.#parts.directory.poll(now);
    if (!this.#members.gone) this.#parts.ring.poll(now);
    this.schedule();
  }

  #reportLeaderLoss(): void {
    const { leaderless } = this;
    if (leaderless && !this.#wasLeaderless) this.#parts.onGap();
    this.#wasLeaderless = leaderless;
  }
}

/** These messages are documented, so their wording must not change. */
function logRole(
  logger: Logger,
  { role, term, leader }: RoleChange,
  nodeId: string,
  votes: number,
): void {
  if (role === 'candidate') {
    logger.info('Starting election', { term });
  } else if (role === 'leader') {
    logger.info('Won election', { votes, term });
    logger.info('Entering leader state', { term });
  } else if (leader !== '' && leader !== nodeId) {
    logger.info('Following leader', { leader, term });
  }
}
