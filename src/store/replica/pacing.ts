// Decides when waiting requests leave as a batch: writes as an entry, reads as one request for a
// read index. Batching saves CPU time and syncs, so a batch waits for an earlier one only while the
// CPU or the disk is the limit. Pacing affects cost and latency, never results.
//
// - The CPU is the limit while the node has no spare time. The node earns spare time by sleeping,
//   and each batch spends some.
// - The disk is the limit during the previous entry's sync, and for a short pause after it, because
//   cloud volumes limit their writes per second.

import { assert } from '../../base/assert.js';
import { RingBuffer } from '../../base/collections/ring-buffer.js';
import type { Timer } from '../../platform/time/clock.js';
import { ENTRY_OVERHEAD_BYTES } from '../storage/log-tail.js';
import { Gathering } from './gathering.js';
import type { GroupContext } from './group-context.js';

/** About the CPU time that all members spend on one more batch. */
const ENTRY_COST_MS = 1.5;
const READ_COST_MS = 0.4;
/** Bounds the saved time and the debt, so that the verdict follows a change of load quickly. */
const SPARE_MS_MAX = 10;
const SYNC_TIMES_PER_ENTRY = 1.2;
/** A batch of this size gains nothing by waiting. */
const FULL_BATCH_BYTES = 256 * 1024;
const FULL_BATCHES_MAX = 4;
/** Entries are spread over the round trip, or they would fill a follower's window at its start. */
const ENTRIES_PER_ROUND_TRIP = 12;
const ENTRIES_IN_FLIGHT_MAX = 16;
const READS_IN_FLIGHT_MAX = 64;
const UNAPPLIED_BYTES_MAX = 16 * 2 ** 20;
/** A healthy disk finishes within this time of the quorum's. */
const OWN_DISK_MS_MAX = 5;

export class Pacing {
  /** The network round trip to the nearest quorum. */
  roundTripMs = 0;
  readonly #context: Pick<GroupContext, 'core' | 'clock' | 'schedule' | 'store'>;
  readonly #writes = new Gathering();
  readonly #reads = new Gathering();
  /** Indexes of the entries that were appended together with their predecessor. */
  #continuations = new RingBuffer<number>();
  #spareMs = SPARE_MS_MAX;
  /** Readings of the clock, in ms. */
  #idleMs = 0;
  #lastEntryAt = 0;
  #diskBehindSince: number | null = null;
  #timer: Timer | null = null;

  constructor(context: Pick<GroupContext, 'core' | 'clock' | 'schedule' | 'store'>) {
    this.#context = context;
  }

  /** True to request a read index for the `waiting` reads now. */
  sendsReads(waiting: number, inFlight: number, now: number): boolean {
    if (waiting === 0) return false;
    if (inFlight > 0 && (inFlight >= READS_IN_FLIGHT_MAX || !this.#mayOverlap())) return false;
    if (this.#gathers(this.#reads, waiting, now)) return false;
    this.#reads.close(waiting);
    this.#spend(READ_COST_MS);
    return true;
  }

  /** True if another entry may follow the uncommitted ones. */
  admitsEntry(waitingBytes: number, now: number): boolean {
    const { core, store } = this.#context;
    while ((this.#continuations.peek() ?? Infinity) <= core.commitIndex + 1) {
      this.#continuations.shift();
    }
    const uncommitted = core.lastIndex - core.commitIndex;
    const inFlight = uncommitted - this.#continuations.length;
    assert(inFlight >= Math.min(1, uncommitted), 'continuations follow an uncommitted entry');
    if (inFlight === 0) return true;
    if (waitingBytes >= FULL_BATCH_BYTES && inFlight < FULL_BATCHES_MAX) return true;
    if (waitingBytes === 0 || core.durableIndex < core.lastIndex) return false;
    if (inFlight >= ENTRIES_IN_FLIGHT_MAX || core.uncommittedBytes >= UNAPPLIED_BYTES_MAX)
      return false;
    const diskMs = SYNC_TIMES_PER_ENTRY * store.syncMs;
    const windowMs = this.roundTripMs / ENTRIES_PER_ROUND_TRIP;
    if (now - this.#lastEntryAt >= Math.max(diskMs, windowMs)) return this.#mayOverlap();
    this.#retrySoon();
    return false;
  }

  /** Call in each turn. True to wait for the next writes of clients that are being answered. */
  gathersWrites(waitingBytes: number, now: number): boolean {
    const { core } = this.#context;
    if (core.membership.voters.length > 1 && this.#awaitsApply(now)) return true;
    if (core.commitIndex < core.lastIndex || waitingBytes >= FULL_BATCH_BYTES) return false;
    return this.#gathers(this.#writes, waitingBytes, now);
  }

  noteEntry(writes: number, now: number): void {
    this.#writes.close(writes);
    this.#spend(ENTRY_COST_MS);
    this.#lastEntryAt = now;
  }

  /** The last entry shares the sync and the messages of its predecessor, so both count as one. */
  noteContinuation(): void {
    const { lastIndex } = this.#context.core;
    const previous = this.#continuations.at(this.#continuations.length - 1) ?? 0;
    assert(lastIndex > previous, 'continuations do not outlive their term');
    this.#continuations.push(lastIndex);
  }

  /** Call when the role changes, because the next leader may replace the entries. */
  forgetContinuations(): void {
    this.#continuations = new RingBuffer();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The leader applies only what is on its own disk. A slow one must not delay other members. */
  #awaitsApply(now: number): boolean {
    const { core } = this.#context;
    const { commitIndex, applicableIndex, appliedIndex } = core;
    this.#diskBehindSince = applicableIndex < commitIndex ? (this.#diskBehindSince ?? now) : null;
    if (appliedIndex < applicableIndex) return true;
    if (this.#diskBehindSince === null) return false;
    if (now - this.#diskBehindSince < OWN_DISK_MS_MAX) return true;
    return core.unappliedBytes(commitIndex, ENTRY_OVERHEAD_BYTES) > UNAPPLIED_BYTES_MAX;
  }

  #gathers(batch: Gathering, size: number, now: number): boolean {
    const awaitsMore = batch.awaitsMore(size, now);
    if (awaitsMore) this.#context.schedule();
    return awaitsMore;
  }

  #mayOverlap(): boolean {
    this.#spend(0);
    if (this.#spareMs <= 0) this.#retrySoon();
    return this.#spareMs > 0;
  }

  #spend(ms: number): void {
    const { clock } = this.#context;
    const idleMs = clock.idle?.() ?? clock.monotonic();
    const spareMs = Math.min(SPARE_MS_MAX, this.#spareMs + idleMs - this.#idleMs);
    this.#spareMs = Math.max(-SPARE_MS_MAX, spareMs - ms);
    this.#idleMs = idleMs;
  }

  #retrySoon(): void {
    this.#timer ??= this.#context.clock.after(1, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    this.#timer = null;
    this.#context.schedule();
  };
}
