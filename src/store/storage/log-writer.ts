// Writes the log to disk with group commit: records appended during a write and its sync form the
// next round, which again is one write and one sync. A large round is written and synced in pieces,
// so that a slow disk can be told from one that hangs. Invariants: one disk operation at a time;
// `done` callbacks run in the order of append; after the first failure onFatal is called once, then
// nothing is written or called any more. A full disk is not such a failure: the incomplete write is
// truncated and retried (disk-space.ts), and later ones wait.

import { assert } from '../../base/assert.js';
import type { Clock, Timer } from '../../platform/clock.js';
import { appendTo, type DiskFile, syncFile } from '../../platform/disk.js';
import { isDiskFull } from '../../platform/disk-fault.js';
import { FAIL_AT_ONCE, type Space } from './disk-space.js';
import { type LatencySummary, LatencyWindow } from './latency-window.js';

/**
 * When an append is done: `every`: after fdatasync; `interval`: after the write, with a sync each
 * second; `none`: after the write, without syncs.
 */
export type FsyncPolicy = 'every' | 'interval' | 'none';

export type Done = () => void;

const SYNC_INTERVAL_MS = 1000;
/** Size of a large round's first piece. A disk that takes an election timeout for it is stalled. */
export const PIECE_BYTES = 4 * 2 ** 20;
/** If a piece is written faster than this, the piece size doubles to save syncs. */
const QUICK_MS = 50;

/** One group commit, and an optional step to run once it is durable. */
interface Round {
  buffers: Uint8Array[];
  done: Done[];
  bytes: number;
  step: (() => Promise<void>) | null;
}

export class LogWriter {
  readonly #clock: Clock;
  readonly #onFatal: (error: Error) => void;
  readonly #latency = new LatencyWindow();
  readonly #rounds: Round[] = [newRound()];
  readonly #timer: Timer;
  #policy: FsyncPolicy;
  #file: DiskFile;
  #busy = false;
  #failed = false;
  /** Bytes written since the last sync. */
  #unsynced = 0;
  #syncDue = false;
  #syncStarted = 0;
  #spare: Round | null = null;
  /** Length of the file before the current write. A failed write is truncated to it. */
  #goodLength = 0;
  readonly #space: Space;
  readonly #pieceBytes: number;
  /** Pieces of larger rounds written so far. */
  pieces = 0;

  constructor(
    file: DiskFile,
    policy: FsyncPolicy,
    clock: Clock,
    onFatal: (error: Error) => void,
    space: Space = FAIL_AT_ONCE,
    pieceBytes: number = PIECE_BYTES,
  ) {
    this.#file = file;
    this.#space = space;
    this.#pieceBytes = pieceBytes;
    this.#policy = policy;
    this.#clock = clock;
    this.#onFatal = onFatal;
    this.#timer = clock.every(SYNC_INTERVAL_MS, this.#onInterval);
  }

  get policy(): FsyncPolicy {
    return this.#policy;
  }

  /** Takes effect with the next round. */
  set policy(policy: FsyncPolicy) {
    this.#policy = policy;
  }

  /** Bytes appended but not yet durable. */
  get pendingBytes(): number {
    let bytes = this.#unsynced;
    for (const round of this.#rounds) bytes += round.bytes;
    return bytes;
  }

  get fsyncMicros(): LatencySummary {
    return this.#latency.summary();
  }

  /**
   * Queues buffers, which must not change afterwards. `done` runs when the fsync policy allows it,
   * never during this call.
   */
  append(buffers: readonly Uint8Array[], done: Done): void {
    if (this.#failed) return;
    const round = this.#rounds[this.#rounds.length - 1]!;
    for (const buffer of buffers) {
      round.buffers.push(buffer);
      round.bytes += buffer.length;
    }
    round.done.push(done);
    if (!this.#busy) this.#next();
  }

  /**
   * Runs `step` after everything appended so far is written and synced, and before anything
   * appended later is written. Rejects if the step does; never settles after a fatal failure.
   */
  barrier(step: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failed) return;
      const round = this.#rounds[this.#rounds.length - 1]!;
      round.step = () => step().then(resolve, reject);
      this.#rounds.push(newRound());
      if (!this.#busy) this.#next();
    });
  }

  /** Directs later writes to `file`. Only allowed in the step of a barrier. */
  switchTo(file: DiskFile): void {
    assert(this.#busy, 'the log file changes only inside a barrier');
    this.#file = file;
  }

  /** Stops writing permanently and reports the error. */
  fail(error: Error): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#timer.cancel();
    this.#rounds.length = 0;
    this.#onFatal(error);
  }

  /** Writes and syncs what is queued, then accepts nothing more. */
  async close(): Promise<void> {
    await this.barrier(async () => {
      this.#timer.cancel();
    });
    this.#failed = true;
  }

  readonly #onInterval = (): void => {
    if (this.#policy !== 'interval' || this.#unsynced === 0) return;
    this.#syncDue = true;
    if (!this.#busy) this.#next();
  };

  #next(): void {
    const round = this.#rounds[0]!;
    const writes = round.buffers.length > 0;
    if (!writes && round.step === null && round.done.length === 0 && !this.#syncDue) return;
    this.#busy = true;
    if (this.#rounds.length === 1) {
      this.#rounds.push(this.#spare ?? newRound());
      this.#spare = null;
    }
    if (writes) {
      this.#goodLength = this.#file.size;
      if (round.bytes > this.#pieceBytes) void this.#writeInPieces(round.buffers);
      else this.#file.append(round.buffers, this.#onWritten);
    } else this.#afterWrite(round);
  }

  async #writeInPieces(buffers: readonly Uint8Array[]): Promise<void> {
    const file = this.#file;
    try {
      let size = this.#pieceBytes;
      for (const piece of piecesOf(buffers, () => size)) {
        const begun = this.#clock.monotonic();
        await appendTo(file, piece);
        if (this.#policy === 'every') await syncFile(file);
        if (this.#failed) return;
        this.pieces++;
        if (this.#clock.monotonic() - begun < QUICK_MS) size *= 2;
      }
    } catch (error) {
      this.#onWritten(error as Error);
      return;
    }
    this.#onWritten(null);
  }

  readonly #onNothingToSync = (): void => {
    if (!this.#failed) this.#complete();
  };

  readonly #onWritten = (error: Error | null): void => {
    if (this.#failed) return;
    const round = this.#rounds[0]!;
    if (error !== null) {
      if (isDiskFull(error)) void this.#retryWrite(round, error);
      else this.fail(error);
      return;
    }
    this.#unsynced += round.bytes;
    round.bytes = 0;
    this.#afterWrite(round);
  };

  /** The disk is full: truncates the incomplete write and retries it. */
  async #retryWrite(round: Round, diskFull: Error): Promise<void> {
    let first = true;
    try {
      await this.#file.truncate(this.#goodLength);
      await this.#space.retry(async () => {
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
      await file.truncate(this.#goodLength);
      throw error;
    }
  }

  #afterWrite(round: Round): void {
    const mustSync = this.#policy === 'every' || round.step !== null || this.#syncDue;
    this.#syncDue = false;
    if (!mustSync || this.#unsynced === 0) {
      // The write may have completed inside append(), which must return before `done` runs. `soon`
      // runs it before the event loop reads more input.
      this.#clock.soon(this.#onNothingToSync);
      return;
    }
    this.#syncStarted = this.#clock.monotonic();
    this.#file.sync(this.#onSynced);
  }

  readonly #onSynced = (error: Error | null): void => {
    if (this.#failed) return;
    if (error !== null) {
      this.fail(error);
      return;
    }
    this.#latency.record((this.#clock.monotonic() - this.#syncStarted) * 1000);
    this.#unsynced = 0;
    this.#complete();
  };

  #complete(): void {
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
  #endRound(round: Round): void {
    this.#rounds.shift();
    round.buffers.length = 0;
    round.done.length = 0;
    round.bytes = 0;
    round.step = null;
    this.#spare = round;
    this.#busy = false;
    this.#next();
  }
}

function newRound(): Round {
  return { buffers: [], done: [], bytes: 0, step: null };
}

/** The same bytes in groups of `size()` bytes; the last one may be smaller. */
function* piecesOf(buffers: readonly Uint8Array[], size: () => number): Iterable<Uint8Array[]> {
  let piece: Uint8Array[] = [];
  let room = size();
  for (const buffer of buffers) {
    for (let at = 0; at < buffer.length; ) {
      const part = buffer.subarray(at, at + room);
      piece.push(part);
      at += part.length;
      room -= part.length;
      if (room > 0) continue;
      yield piece;
      piece = [];
      room = size();
    }
  }
  if (piece.length > 0) yield piece;
}
