// Writes the log to disk with group commit: records appended during a write and its sync form the
// next round, which again is one write and one sync. A large round is written and synced in pieces,
// so that a slow disk can be told from one that hangs. Invariants: one round at a time;
// `done` callbacks run in the order of append; after the first failure onFatal is called once, then
// nothing is written or called any more. A full disk is not such a failure: the incomplete write is
// truncated and retried (disk-space.ts), and later ones wait.

import { assert } from '../../base/assert.js';
import { appendTo, type DiskFile } from '../../platform/files/disk.js';
import { isDiskFull } from '../../platform/files/disk-fault.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { type DiskFullRetrier, FAIL_AT_ONCE } from './disk-space.js';
import { type LatencySummary, LatencyWindow } from './latency-window.js';
import { piecesOf } from './pieces.js';
import type { CommitRing } from './ring/commit-ring.js';
import { FrameBudget } from './ring/frame-budget.js';
import { type OpenSegment, SegmentSync } from './segment-sync.js';

/**
 * When an append is done: `every`: after fdatasync; `interval`: after the write, with a sync each
 * second; `none`: after the write, without syncs.
 */
export type FsyncPolicy = 'every' | 'interval' | 'none';

export type DoneCallback = () => void;

const NO_INDEX = Number.POSITIVE_INFINITY;
const SYNC_INTERVAL_MS = 1000;
/** Size of a large round's first piece. A disk that takes an election timeout for it is stalled. */
export const PIECE_BYTES = 4 * 2 ** 20;
/** If a piece is written faster than this, the piece size doubles to save syncs. */
const FAST_WRITE_MS = 50;
const AVERAGE_WINDOW = 8;

/** One group commit, and an optional step to run once it is durable. */
interface CommitRound {
  buffers: Uint8Array[];
  done: DoneCallback[];
  bytes: number;
  hasLargeValue: boolean;
  /** The lowest log index in `buffers`. */
  firstIndex: number;
  /** True if the round is synced under any policy. */
  mustSync: boolean;
  step: (() => Promise<void>) | null;
}

export class LogWriter {
  readonly #clock: Clock;
  readonly #onFatal: (error: Error) => void;
  readonly #fsyncLatency = new LatencyWindow();
  readonly #rounds: CommitRound[] = [newRound()];
  /** Null until the policy is first set to `interval`. */
  #syncTimer: Timer | null = null;
  #policy: FsyncPolicy;
  #file: DiskFile;
  readonly #segmentSync: SegmentSync;
  readonly #frameBudget = new FrameBudget();
  #busy = false;
  #failed = false;
  #unsyncedBytes = 0;
  #syncDue = false;
  #syncStartedAt = 0;
  #recycledRound: CommitRound | null = null;
  /** Length of the file before the current write. A failed write is truncated to it. */
  #sizeBeforeWrite = 0;
  readonly #diskSpace: DiskFullRetrier;
  readonly #pieceBytes: number;
  /** Counts the partial writes of large batches, to show that a slow disk is making progress. */
  pieces = 0;
  /** The lowest log index that is written but not durable. */
  unsyncedFrom = NO_INDEX;
  /** Number of completed rounds. */
  flushes = 0;
  /** Total time for which writes have blocked the main thread. */
  blockedMs = 0;
  /** The moving average of a commit's sync; 0 if commits are not synced. */
  syncMs = 0;

  constructor(
    segment: OpenSegment,
    policy: FsyncPolicy,
    clock: Clock,
    onFatal: (error: Error) => void,
    space: DiskFullRetrier = FAIL_AT_ONCE,
    pieceBytes: number = PIECE_BYTES,
  ) {
    this.#file = segment.file;
    this.#segmentSync = new SegmentSync(segment, (error) => this.fail(error));
    this.#diskSpace = space;
    this.#pieceBytes = pieceBytes;
    this.#policy = policy;
    this.#clock = clock;
    this.#onFatal = onFatal;
    this.#startSyncTimer();
  }

  get policy(): FsyncPolicy {
    return this.#policy;
  }

  /** Takes effect with the next round. */
  set policy(policy: FsyncPolicy) {
    this.#policy = policy;
    this.syncMs = 0;
    this.#startSyncTimer();
  }

  /** Bytes appended but not yet durable. */
  get pendingBytes(): number {
    let bytes = this.#unsyncedBytes;
    for (const round of this.#rounds) bytes += round.bytes;
    return bytes;
  }

  get fsyncMicros(): LatencySummary {
    return this.#fsyncLatency.summary();
  }

  /** Queues immutable buffers. `done` runs asynchronously, once the fsync policy is satisfied. */
  append(
    buffers: readonly Uint8Array[],
    done: DoneCallback,
    firstIndex = NO_INDEX,
    mustSync = false,
    hasLargeValue = false,
  ): void {
    if (this.#failed) return;
    const round = this.#rounds[this.#rounds.length - 1]!;
    for (const buffer of buffers) {
      round.buffers.push(buffer);
      round.bytes += buffer.length;
    }
    round.firstIndex = Math.min(round.firstIndex, firstIndex);
    round.mustSync ||= mustSync;
    round.hasLargeValue ||= hasLargeValue;
    round.done.push(done);
    if (!this.#busy) this.#startNextRound();
  }

  /**
   * Runs `step` after everything appended so far is written and synced, and before anything
   * appended later is written. Rejects if the step does; never settles after a fatal failure.
   */
  barrier(step: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failed) return;
      const round = this.#rounds[this.#rounds.length - 1]!;
      round.mustSync = true;
      round.step = () => step().then(resolve, reject);
      this.#rounds.push(newRound());
      if (!this.#busy) this.#startNextRound();
    });
  }

  /** Directs later writes to `segment`. Only allowed in the step of a barrier. */
  switchTo(segment: OpenSegment): void {
    assert(this.#busy, 'the log file changes only inside a barrier');
    this.#file = segment.file;
    this.#segmentSync.switchTo(segment);
  }

  get ring(): CommitRing | null {
    return this.#segmentSync.ring;
  }

  /** Only allowed in the step of a barrier. */
  set ring(ring: CommitRing | null) {
    assert(this.#busy, 'the ring changes only inside a barrier');
    assert(this.#segmentSync.isSynced, 'no commit depends on a ring that is replaced');
    this.#segmentSync.ring = ring;
  }

  /** Stops writing permanently and reports the error. */
  fail(error: Error): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#syncTimer?.cancel();
    this.#rounds.length = 0;
    this.#onFatal(error);
  }

  /** Writes and syncs what is queued, then accepts nothing more. */
  async close(): Promise<void> {
    await this.barrier(async () => {
      this.#syncTimer?.cancel();
    });
    this.#failed = true;
  }

  #startSyncTimer(): void {
    if (this.#policy !== 'interval' || this.#failed) return;
    this.#syncTimer ??= this.#clock.every(SYNC_INTERVAL_MS, this.#onInterval);
  }

  readonly #onInterval = (): void => {
    if (this.#policy !== 'interval' || this.#unsyncedBytes === 0) return;
    this.#syncDue = true;
    if (!this.#busy) this.#startNextRound();
  };

  #startNextRound(): void {
    const round = this.#rounds[0]!;
    const writes = round.buffers.length > 0;
    if (!writes && round.step === null && round.done.length === 0 && !this.#syncDue) return;
    this.#busy = true;
    if (this.#rounds.length === 1) {
      this.#rounds.push(this.#recycledRound ?? newRound());
      this.#recycledRound = null;
    }
    if (writes) {
      this.#sizeBeforeWrite = this.#file.size;
      if (round.bytes > this.#pieceBytes) void this.#writeInPieces(round.buffers);
      else this.#writeAtOnce(round.buffers);
    } else this.#afterWrite(round);
  }

  #writeAtOnce(buffers: readonly Uint8Array[]): void {
    const begun = this.#clock.monotonic();
    this.#file.append(buffers, this.#onWritten);
    this.blockedMs += this.#clock.monotonic() - begun;
  }

  async #writeInPieces(buffers: readonly Uint8Array[]): Promise<void> {
    const file = this.#file;
    try {
      let size = this.#pieceBytes;
      for (const piece of piecesOf(buffers, () => size)) {
        const begun = this.#clock.monotonic();
        await appendTo(file, piece);
        if (this.#policy === 'every')
          await new Promise<void>((done) => this.#segmentSync.sync(done));
        if (this.#failed) return;
        this.pieces++;
        if (this.#clock.monotonic() - begun < FAST_WRITE_MS) size *= 2;
      }
    } catch (error) {
      this.#onWritten(error as Error);
      return;
    }
    this.#onWritten(null);
  }

  readonly #onNothingToSync = (): void => {
    if (!this.#failed) this.#completeRound();
  };

  readonly #onWritten = (error: Error | null): void => {
    if (this.#failed) return;
    const round = this.#rounds[0]!;
    if (error !== null) {
      if (isDiskFull(error)) void this.#retryWrite(round, error);
      else this.fail(error);
      return;
    }
    this.#segmentSync.noteWritten(this.#sizeBeforeWrite, round.buffers[0]!);
    this.#unsyncedBytes += round.bytes;
    this.unsyncedFrom = Math.min(this.unsyncedFrom, round.firstIndex);
    round.bytes = 0;
    this.#afterWrite(round);
  };

  /** The disk is full: truncates the incomplete write and retries it. */
  async #retryWrite(round: CommitRound, diskFull: Error): Promise<void> {
    let first = true;
    try {
      await this.#file.truncate(this.#sizeBeforeWrite);
      await this.#diskSpace.retry(async () => {
        if (first) {
          first = false;
          throw diskFull;
        }
        await this.#appendOrTruncate(round.buffers);
      });
    } catch (error) {
      this.fail(error as Error);
      return;
    }
    this.#onWritten(null);
  }

  async #appendOrTruncate(buffers: readonly Uint8Array[]): Promise<void> {
    const file = this.#file;
    try {
      await appendTo(file, buffers);
    } catch (error) {
      await file.truncate(this.#sizeBeforeWrite);
      throw error;
    }
  }

  #afterWrite(round: CommitRound): void {
    const mustSync = this.#policy === 'every' || round.mustSync || this.#syncDue;
    this.#syncDue = false;
    const isDone = round.step === null ? this.#unsyncedBytes === 0 : this.#segmentSync.isSynced;
    if (!mustSync || isDone) {
      // The write may have completed inside append(), which must return before `done` runs. `soon`
      // runs it before the event loop reads more input.
      this.#clock.soon(this.#onNothingToSync);
      return;
    }
    this.#syncStartedAt = this.#clock.monotonic();
    const mayFrame = this.#policy === 'every' && round.step === null && round.buffers.length > 0;
    const budget = this.#frameBudget;
    if (mayFrame && budget.admits(this.#unsyncedBytes, round.hasLargeValue, this.#syncStartedAt)) {
      this.#segmentSync.commit(round.buffers, this.#onSynced);
    } else this.#segmentSync.sync(this.#onSynced);
  }

  readonly #onSynced = (): void => {
    if (this.#failed) return;
    const now = this.#clock.monotonic();
    const ms = now - this.#syncStartedAt;
    this.#frameBudget.noteDurable(this.#unsyncedBytes, now);
    this.#fsyncLatency.record(ms * 1000);
    if (this.#policy === 'every') this.syncMs += (ms - this.syncMs) / AVERAGE_WINDOW;
    this.#unsyncedBytes = 0;
    this.unsyncedFrom = NO_INDEX;
    this.#completeRound();
  };

  #completeRound(): void {
    this.flushes++;
    const round = this.#rounds[0]!;
    for (const done of round.done) done();
    if (this.#failed) return;
    if (round.step === null) {
      this.#endRound(round);
      return;
    }
    void round.step().then(() => {
      if (!this.#failed) this.#endRound(round);
    });
  }

  /** Reuses the arrays of a finished round to avoid allocations. */
  #endRound(round: CommitRound): void {
    this.#rounds.shift();
    round.buffers.length = 0;
    round.done.length = 0;
    round.bytes = 0;
    round.hasLargeValue = false;
    round.firstIndex = NO_INDEX;
    round.mustSync = false;
    round.step = null;
    this.#recycledRound = round;
    this.#busy = false;
    this.#startNextRound();
  }
}

function newRound(): CommitRound {
  return {
    buffers: [],
    done: [],
    bytes: 0,
    hasLargeValue: false,
    firstIndex: NO_INDEX,
    mustSync: false,
    step: null,
  };
}
