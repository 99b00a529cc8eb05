// The path of writes into the log. Local writes get sequence numbers and are sent to the leader in
// batches, with retries until this node has applied them. The leader combines all members' batches
// into entries. Writes wait while no leader is known, and until stored data has risen to the floor.
//
// A forwarded batch expires when its writes time out, so a delayed copy cannot replace newer data.

import { assert } from '../../../base/assert.js';
import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import type { LoggedRecord, MemoryLimits } from '../../base/log-entry.js';
import type { Machine } from '../../machine/machine.js';
import { nodeIdOf, originName } from '../../machine/origins.js';
import { checkPayload } from '../../machine/payload.js';
import {
  encodeNack,
  encodeProposalExpired,
  type ForwardedBatch,
  NackReason,
  type ProposalExpiry,
  type ProposeNack,
} from '../../peer/proposal-codec.js';
import type { RaftCore } from '../../raft/core.js';
import type { ClusterTime } from '../cluster-time.js';
import { lostWritesError } from '../errors.js';
import type { PendingWrite } from '../group.js';
import type { GroupContext } from '../group-context.js';
import type { LeaderWatch } from '../leader-watch.js';
import type { Pacing } from '../pacing.js';
import type { VoterClocks } from '../voter-clocks.js';
import type { Absence } from './absence.js';
import { CommitTimer } from './commit-timer.js';
import type { EntryMaker } from './entry-maker.js';
import { ExpiryTicker } from './expiry-ticker.js';
import { ForwardedWrites } from './forwarded.js';
import { type ProposalBatch, Proposals } from './proposals.js';
import { ENTRY_BYTES_MAX, type EntryContent, Sequencer } from './sequencer.js';
import type { Thrift } from './thrift.js';

export interface WritePathDeps
  extends Pick<GroupContext, 'nodeId' | 'core' | 'machine' | 'links' | 'clock' | 'schedule'> {
  /** This node's name among the origins of writes. */
  readonly origin: string;
  readonly incarnation: number;
  readonly maker: EntryMaker;
  readonly time: ClusterTime;
  readonly clocks: VoterClocks;
  readonly pacing: Pacing;
  readonly thrift: Thrift;
  readonly absence: Absence;
  readonly leaderWatch: Pick<LeaderWatch, 'requestTimeoutMs'>;
  readonly batchCostMax: number;
  readonly fullEntryCost: number;
}

/** Unapplied batches are sent again after this time, ms. They may have been lost. */
const RESEND_MS = 1000;
/** A large batch gets time to replicate at this rate, because a copy would delay it further. */
const REPLICATED_BYTES_PER_MS = 16 * 1024;

export class WritePath {
  readonly proposals: Proposals;
  readonly timer: CommitTimer;
  readonly absence: Absence;
  /** The out-of-memory flag for new entries. */
  outOfMemory = false;
  /** The memory limits for new entries. */
  memoryLimits: MemoryLimits | undefined;
  /** May supply a write that is not worth an entry of its own, whenever others are sent. */
  takeCompanion: () => PendingWrite | null = () => null;
  readonly #deps: WritePathDeps;
  readonly #core: RaftCore<LoggedRecord>;
  readonly #machine: Machine;
  readonly #pacing: Pacing;
  readonly #thrift: Thrift;
  readonly #sequencer: Sequencer;
  readonly #expiryTicker: ExpiryTicker;
  readonly #forwarded: ForwardedWrites;
  #activeExpiry = true;
  /** Index of the last tick entry that `expireNow` appended. */
  #tickIndex = 0;
  /** The time of the last poll: precise enough for time limits. */
  #lastPollAt = 0;
  #resentAt = 0;
  /** The next turn resends the writes from this sequence number on; null if none are due. */
  #resendFrom: number | null = null;
  /** The lowest sequence number that the leader has rejected, until it is resent. */
  #rejectedFrom: number | null = null;
  #hasResentSincePoll = false;
  /** When the current turn began, in monotonic ms. */
  #turnAt = 0;
  #writeTimeoutMs = 0;
  /** The last applied entry that had left the log in memory at the previous turn. */
  #lastTrimmedIndex = 0;
  /** The last checkpoint that this node appended as the leader. */
  #lastCheckpoint = { index: 0, term: 0 };

  constructor(deps: WritePathDeps) {
    this.#deps = deps;
    this.#core = deps.core;
    this.#machine = deps.machine;
    this.proposals = new Proposals(deps.batchCostMax);
    this.#sequencer = new Sequencer(deps.fullEntryCost);
    this.timer = new CommitTimer(deps.clock);
    this.absence = deps.absence;
    this.#pacing = deps.pacing;
    this.#thrift = deps.thrift;
    this.#forwarded = new ForwardedWrites(deps.nodeId);
    this.#expiryTicker = new ExpiryTicker(deps.clock, deps.time, () => this.proposeEmpty('tick'));
  }

  /** Queues a client's write. The caller schedules a turn. */
  add(write: PendingWrite): void {
    this.timer.queued();
    if (write.isQuick !== true) this.#thrift.expediteNotices();
    this.proposals.add(write, this.#lastPollAt);
  }

  /** Call before `forward`. Resends the writes that are due. `now`: monotonic ms. */
  beginTurn(now: number): void {
    assert(
      this.#sequencer.empty || this.#core.role === 'leader' || this.#core.hasRoleChange,
      'a deposed leader keeps no writes for a later term',
    );
    this.#turnAt = now;
    this.#writeTimeoutMs = this.#deps.leaderWatch.requestTimeoutMs;
    this.absence.turn(now, this.#writeTimeoutMs);
    const fromSeq = this.#resendFrom;
    if (fromSeq === null || this.absence.holdsWrites) return;
    this.#resendFrom = null;
    if (this.#core.role !== 'leader' && !this.#leaderIsUp()) return;
    for (const batch of this.proposals.toResend(fromSeq)) this.#submitBatch(batch);
  }

  /** Gives this node's new writes to the leader. */
  forward(): void {
    if (this.proposals.queued === 0 || this.absence.holdsWrites || this.#isBelowFloor) return;
    if (this.#core.role === 'leader') {
      if (this.#pipelineFull()) return;
    } else if (!this.#leaderIsUp()) {
      return;
    }
    const companion = this.takeCompanion();
    if (companion !== null) this.add(companion);
    for (;;) {
      const batch = this.proposals.nextBatch();
      if (batch === null) return;
      this.#submitBatch(batch);
    }
  }

  /** Number of writes forwarded to each leader. */
  get forwarded(): ReadonlyMap<string, number> {
    this.#forwarded.follow(this.#core.leader, this.proposals.numbered);
    return this.#forwarded.counts;
  }

  /** Leader: makes entries of the waiting batches. `now`: monotonic ms. */
  append(now: number): void {
    this.#releaseBuffers();
    if (this.#isBelowFloor) return;
    if (this.#pacing.gathersWrites(this.#sequencer.bytes, now) || this.#deps.clocks.awaited) return;
    while (this.#core.role === 'leader' && !this.#pipelineFull()) {
      if (!this.#appendRound(now)) return;
    }
  }

  /**
   * Appends entries that are synced and sent together. Members serve their clients between these
   * entries. Returns false if nothing was appended.
   */
  #appendRound(now: number): boolean {
    let entries = 0;
    let writes = 0;
    let bytes = 0;
    for (let next = this.#sequencer.peek(); next !== null; next = this.#sequencer.peek()) {
      if (entries > 0 && bytes + next.bytes > ENTRY_BYTES_MAX) break;
      if (!this.#appendEntry(next)) break;
      if (entries > 0) this.#pacing.noteContinuation();
      entries++;
      writes += next.writes;
      bytes += next.bytes;
    }
    if (entries === 0) return false;
    this.#pacing.noteEntry(writes, now);
    this.#thrift.noteEntries(bytes, now);
    return true;
  }

  /** Returns false if the core refuses the entry. */
  #appendEntry({ runs, chunks, bytes }: EntryContent): boolean {
    const { buffers } = this.#deps.links;
    const { outOfMemory, memoryLimits } = this;
    const { commitIndex } = this.#core;
    const entry = this.#core.propose('batch', bytes, (index, term) =>
      this.#deps.maker.make(
        { index, term, kind: 'batch', outOfMemory, memoryLimits, commitIndex, runs },
        chunks,
        (length) => buffers.allocateRecord(length, chunks),
      ),
    );
    if (entry === null) return false;
    assert(entry.body.record.payload.length === bytes, 'an entry has the bytes that were counted');
    this.#sequencer.drop();
    for (const { node } of runs) {
      if (node !== this.#deps.origin) this.#core.noteWritesOf(nodeIdOf(node), entry.index);
    }
    buffers.holdUntil(entry.body.bytes, entry.index);
    // Pooled frames with forwarded writes have been copied into the entry.
    for (const chunk of chunks) buffers.release(chunk);
    this.timer.appended(entry.index);
    return true;
  }

  /** True if writes wait to be forwarded or appended. */
  get hasQueued(): boolean {
    return this.proposals.queued > 0 || this.#sequencer.bytes > 0;
  }

  /** Leader: appends an entry without writes. Returns its index, or 0 if it cannot be appended. */
  proposeEmpty(kind: 'tick' | 'checkpoint'): number {
    if (this.#core.role !== 'leader') return 0;
    const { commitIndex } = this.#core;
    const entry = this.#core.propose(kind, 1, (index, term) =>
      this.#deps.maker.make({ index, term, kind, outOfMemory: false, commitIndex, runs: [] }, []),
    );
    this.#deps.schedule();
    return entry?.index ?? 0;
  }

  /** Leader: appends a checkpoint, unless the last one is not applied yet. */
  proposeCheckpoint(): void {
    const { index, term } = this.#lastCheckpoint;
    if (term === this.#core.term && index > this.#machine.appliedIndex) return;
    this.#lastCheckpoint = { index: this.proposeEmpty('checkpoint'), term: this.#core.term };
  }

  /** Handles writes forwarded by another member. */
  onProposal(from: string, proposal: ForwardedBatch): void {
    const { links } = this.#deps;
    const fault = checkPayload(proposal.payload, proposal.runs);
    if (fault !== null) {
      links.refusals.note('proposal', from, `proposal of ${from} refused: ${fault}`);
      return;
    }
    // The sender resends its writes when it learns of the new leader.
    if (this.#core.role !== 'leader') return;
    if (this.#hasExpired(proposal.expiry)) {
      links.sendFrame(from, encodeProposalExpired(this.#deps.time.forEntry()));
      return;
    }
    this.timer.queued();
    this.#thrift.noteFollowerUse();
    const { incarnation, runs, payload } = proposal;
    const node = originName(from, links.identityOf(from)?.uuid ?? '');
    const bytes = payload.length;
    const result = this.#sequencer.offer({ node, incarnation, runs, chunks: [payload], bytes });
    if (result.taken) return;
    links.sendFrame(from, encodeNack({ reason: NackReason.gap, expectedSeq: result.expectedSeq }));
  }

  #hasExpired({ term, deadline }: ProposalExpiry): boolean {
    return term !== this.#core.term || this.#deps.time.forEntry() > deadline;
  }

  /** Renews the writes whose clients still wait. */
  onProposalExpired(from: string, clusterTime: number): void {
    if (from !== this.#core.leader) return;
    this.#deps.time.note(clusterTime);
    this.#onRejected(0);
  }

  onNack({ reason, expectedSeq }: ProposeNack): void {
    if (reason === NackReason.gap) this.#onRejected(expectedSeq);
  }

  #onRejected(fromSeq: number): void {
    this.#rejectedFrom = Math.min(this.#rejectedFrom ?? fromSeq, fromSeq);
    this.#resendRejected();
  }

  /**
   * The leader rejects each batch separately, but a resend repeats all of them. One resend per
   * rejection would fill the link with copies, which then expire too.
   */
  #resendRejected(): void {
    if (this.#rejectedFrom === null || this.#hasResentSincePoll) return;
    if (this.#deps.links.isSending(this.#core.leader)) return;
    this.resend(this.#rejectedFrom);
    this.#rejectedFrom = null;
    this.#hasResentSincePoll = true;
  }

  /** Has the next turn resend the unapplied writes from number `fromSeq` on, in order. */
  resend(fromSeq: number): void {
    this.#resentAt = this.#lastPollAt;
    this.#resendFrom = Math.min(this.#resendFrom ?? fromSeq, fromSeq);
    this.#deps.schedule();
  }

  /** This node's role, the leader or the term has changed. */
  roleChanged(): void {
    this.#forwarded.follow(this.#core.leader, this.proposals.numbered);
    this.timer.forget();
    this.#pacing.forgetContinuations();
    if (this.#core.role === 'leader') {
      const tail = this.#core.tailFrom(this.#machine.appliedIndex + 1);
      this.#sequencer.begin(
        (node, incarnation) => this.#machine.lastSeq(node, incarnation),
        tail.map((entry) => entry.body.record),
      );
      this.#scheduleExpiryTick();
    } else {
      this.#sequencer.clear();
      this.#expiryTicker.stop();
    }
    this.resend(0);
  }

  /** The machine has applied entries up to `index`. */
  applied(index: number): void {
    this.timer.applied(index);
    this.#scheduleExpiryTick();
  }

  #scheduleExpiryTick(): void {
    if (this.#core.role !== 'leader' || !this.#activeExpiry) return;
    this.#expiryTicker.expect(this.#machine.keyspace.nextDeadline());
  }

  get activeExpiry(): boolean {
    return this.#activeExpiry;
  }

  set activeExpiry(inTime: boolean) {
    this.#activeExpiry = inTime;
    if (inTime) this.#scheduleExpiryTick();
    else this.#expiryTicker.stop();
  }

  /** Leader: appends a tick if a key has to expire, unless there is one already. */
  expireNow(): void {
    if (this.#tickIndex > this.#machine.appliedIndex) return;
    if (this.#deps.time.msUntil(this.#machine.keyspace.nextDeadline()) > 0) return;
    this.#tickIndex = this.proposeEmpty('tick');
  }

  /** Fails the writes that arrived before `before` and sends late ones again. */
  poll(now: number, before: number, leaderless: boolean): void {
    this.#lastPollAt = now;
    this.#deps.links.buffers.poll();
    if (this.#core.role === 'leader') this.#pacing.roundTripMs = this.#deps.clocks.quorumTripMs;
    this.proposals.expire(before, leaderless);
    this.#hasResentSincePoll = false;
    this.#resendRejected();
    const sentAt = Math.max(this.proposals.oldestSent, this.#resentAt);
    const waitMs = RESEND_MS + Math.floor(this.proposals.oldestBytes / REPLICATED_BYTES_PER_MS);
    if (now - sentAt > waitMs && !this.#deps.links.isSending(this.#core.leader)) this.resend(0);
  }

  /** Call after installing a snapshot. Completes the local writes that it contains. */
  stateReplaced(): void {
    this.proposals.skipTo(this.#lastApplied());
  }

  /** The quarantine is over. Throws if the data lacks writes that this node answered. */
  quarantineEnded(): void {
    if (this.#lastApplied() + 1 < this.proposals.firstUnapplied) {
      throw lostWritesError(this.#deps.nodeId);
    }
    this.stateReplaced();
    this.resend(0);
  }

  stop(): void {
    this.#thrift.stop();
    this.#expiryTicker.stop();
    this.#pacing.stop();
  }

  get #isBelowFloor(): boolean {
    return this.#machine.level < FLOOR_LEVEL;
  }

  /** Number of this node's last write in the machine's state. */
  #lastApplied(): number {
    return this.#machine.lastSeq(this.#deps.origin, this.#deps.incarnation);
  }

  /**
   * Returns the buffers of trimmed entries to the pool. It waits one turn, so that the core has
   * emitted all messages with those entries, and until the links have sent them.
   */
  #releaseBuffers(): void {
    const { links } = this.#deps;
    const trimmed = Math.min(this.#core.firstIndex - 1, this.#machine.appliedIndex);
    const index = Math.min(trimmed, this.#lastTrimmedIndex);
    this.#lastTrimmedIndex = trimmed;
    if (links.buffers.oldestHeld <= index && links.isDrained) links.buffers.releaseThrough(index);
  }

  #leaderIsUp(): boolean {
    const { leader } = this.#core;
    return leader !== '' && this.#deps.links.isUp(leader);
  }

  #submitBatch({ runs, chunks, bytes, cost, arrivedAt }: ProposalBatch): void {
    const { origin, incarnation, links } = this.#deps;
    if (this.#core.role === 'leader') {
      this.#sequencer.offer({ node: origin, incarnation, runs, chunks, bytes, cost });
    } else {
      const expiry = this.#expiryOf(arrivedAt);
      links.sendProposal(this.#core.leader, { expiry, incarnation, runs, chunks });
    }
  }

  #expiryOf(arrivedAt: number): ProposalExpiry {
    const { time, clock } = this.#deps;
    const leftMs = arrivedAt + this.#writeTimeoutMs - this.#lastPollAt;
    // A batch that has timed out contains only no-ops and patient writes.
    const lifetimeMs = leftMs < 0 ? this.#writeTimeoutMs : leftMs;
    // The lifetime counts from the start of the turn, in case the process was frozen since.
    const start = time.forEntry() - (clock.monotonic() - this.#turnAt);
    return { term: this.#core.term, deadline: Math.max(0, Math.floor(start + lifetimeMs)) };
  }

  #pipelineFull(): boolean {
    return !this.#pacing.admitsEntry(
      this.proposals.queuedBytes + this.#sequencer.bytes,
      this.#turnAt,
    );
  }
}
