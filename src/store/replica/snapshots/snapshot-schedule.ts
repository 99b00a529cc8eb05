// Decides when a snapshot is due. A snapshot rewrites all data, so it must be justified: by the
// growth of the log, the cost of replaying it, a large deletion, or the daily digest comparison.

import type { Clock } from '../../../platform/time/clock.js';
import { WORK_PER_MS } from '../../keyspace/work.js';
import type { Machine } from '../../machine/machine.js';
import type { LogStore } from '../../storage/log-store.js';
import { DrainWatch } from '../drain-watch.js';

export interface SnapshotPolicy {
  /** A snapshot is due after this many writes, if the log is large enough; 0 for never. */
  readonly intervalWrites: number;
  /** A snapshot is due after this time if the log is large or the data is small; 0 for never. */
  readonly intervalMs: number;
  /** Least time between two snapshots, ms. */
  readonly intervalMsMin: number;
}

/** If the log is smaller than this share of the snapshot, a new one is not worth writing. */
const LOG_SHARE_MIN = 0.5;
/** A snapshot up to this size is cheap enough to rewrite at every interval. */
const SMALL_SNAPSHOT_BYTES = 4 * 2 ** 20;
/** Members compare digests at checkpoints, so writes lead to a checkpoint within a day. */
const CHECKPOINT_MS_MAX = 86_400_000;
/** The log's limit while the snapshot is small: a share of the memory, within these bounds. */
const LOG_SHARE_OF_MEMORY = 0.5;
const LOG_BYTES_MIN = 32 * 2 ** 20;
const LOG_BYTES_MAX = 512 * 2 ** 20;
/**
 * A snapshot is also due when replaying the log would take longer than both this limit and loading
 * the last snapshot.
 */
const REPLAY_MS_MAX = 2000;
const LOAD_BYTES_PER_MS = 50_000;
/** A failed snapshot is tried again after this time, ms. */
const RETRY_MS = 30_000;

interface ScheduledMachine extends Pick<Machine, 'writes' | 'work' | 'time'> {
  readonly keyspace: { readonly totalBytes: number };
}

/** The machine's counters at the start of a snapshot. */
export interface SnapshotMark extends Pick<Machine, 'writes' | 'work' | 'time'> {
  readonly dataBytes: number;
}

export function markOf({ writes, work, time, keyspace }: ScheduledMachine): SnapshotMark {
  return { writes, work, time, dataBytes: keyspace.totalBytes };
}

export class SnapshotSchedule {
  readonly #policy: SnapshotPolicy;
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly #machine: ScheduledMachine;
  readonly #store: Pick<LogStore, 'logBytes' | 'snapshot'>;
  readonly #capacity: { readonly hardLimit: number };
  readonly #drain: DrainWatch;
  /** Wall clock when the last snapshot ended. */
  #endedAtUnixMs: number;
  /** Monotonic time when the last snapshot ended. */
  #endedAt: number;
  #lastMark: SnapshotMark;
  /** When the daily checkpoint is due, in monotonic ms, and the write count at the last one. */
  #checkpointAt: number;
  #writesAtCheckpoint = 0;
  /** When a failed snapshot is tried again, monotonic ms; 0 if the last one succeeded. */
  #retryAt = 0;

  /** `loaded` describes the last snapshot, before any of the log was replayed. */
  constructor(
    policy: SnapshotPolicy,
    clock: Pick<Clock, 'now' | 'monotonic'>,
    machine: ScheduledMachine,
    store: Pick<LogStore, 'logBytes' | 'snapshot'>,
    memory = { hardLimit: Number.POSITIVE_INFINITY },
    loaded = markOf(machine),
  ) {
    this.#capacity = memory;
    this.#policy = policy;
    this.#clock = clock;
    this.#machine = machine;
    this.#store = store;
    this.#drain = new DrainWatch(clock);
    this.#endedAtUnixMs = clock.now();
    this.#endedAt = clock.monotonic();
    this.#lastMark = loaded;
    // The age of the snapshot counts, so that frequent restarts cannot postpone the checkpoint.
    const age = Math.max(0, clock.now() - loaded.time);
    this.#checkpointAt = this.#endedAt + Math.max(policy.intervalMs, CHECKPOINT_MS_MAX - age);
  }

  /** A snapshot is due at once when the log exceeds this size. */
  get logBytesMax(): number {
    const share = LOG_SHARE_OF_MEMORY * this.#capacity.hardLimit;
    const fixed = Math.min(LOG_BYTES_MAX, Math.max(LOG_BYTES_MIN, share));
    return Math.max(fixed, this.#proportionalLogBytes);
  }

  /** Writes are slowed down once the log has grown by this much during a snapshot. */
  get logGrowthMax(): number {
    const fixed = Math.max(LOG_BYTES_MIN, LOG_SHARE_OF_MEMORY * this.#capacity.hardLimit) / 2;
    return Math.max(fixed, this.#proportionalLogBytes);
  }

  get #proportionalLogBytes(): number {
    return LOG_SHARE_MIN * this.#snapshotBytes;
  }

  get lastAt(): number {
    return this.#endedAtUnixMs;
  }

  mark(): SnapshotMark {
    return markOf(this.#machine);
  }

  /** Call when a checkpoint is applied. Local snapshots do not count: they compare no digests. */
  checkpointed(): void {
    const intervalMs = Math.max(this.#policy.intervalMs, CHECKPOINT_MS_MAX);
    this.#checkpointAt = this.#clock.monotonic() + intervalMs;
    this.#writesAtCheckpoint = this.#machine.writes;
  }

  succeeded(begun: SnapshotMark): void {
    this.#endedAtUnixMs = this.#clock.now();
    this.#endedAt = this.#clock.monotonic();
    this.#lastMark = begun;
    this.#retryAt = 0;
  }

  failed(): void {
    this.#retryAt = this.#clock.monotonic() + RETRY_MS;
  }

  /** It is time to try a failed snapshot again. */
  get retryDue(): boolean {
    return this.#retryAt > 0 && this.#clock.monotonic() >= this.#retryAt;
  }

  /** For the leader: it is time for a checkpoint. */
  get due(): boolean {
    if (this.#retryAt > 0) return false;
    const { intervalWrites, intervalMs, intervalMsMin } = this.#policy;
    const writes = this.#machine.writes - this.#lastMark.writes;
    const { logBytes } = this.#store;
    if (writes > 0 && logBytes > this.logBytesMax) return true;
    const now = this.#clock.monotonic();
    const age = now - this.#endedAt;
    if (age < intervalMsMin) return false;
    if (this.#drain.shouldReclaim(this.#hasShrunk, this.#machine.keyspace.totalBytes)) return true;
    if (this.#isComparisonDue(now)) return true;
    if (writes === 0) return false;
    if (this.#isReplaySlow) return true;
    const isWorthwhile = logBytes >= LOG_SHARE_MIN * this.#snapshotBytes;
    if (intervalMs > 0 && age >= intervalMs) {
      return isWorthwhile || this.#snapshotBytes <= SMALL_SNAPSHOT_BYTES;
    }
    return intervalWrites > 0 && writes >= intervalWrites && isWorthwhile;
  }

  get #snapshotBytes(): number {
    return this.#store.snapshot?.bytes ?? 0;
  }

  /** More than half of the data in a large snapshot has been deleted or has expired. */
  get #hasShrunk(): boolean {
    const { dataBytes } = this.#lastMark;
    const freed = dataBytes - this.#machine.keyspace.totalBytes;
    const bytes = this.#snapshotBytes;
    return bytes > SMALL_SNAPSHOT_BYTES && freed > Math.max(dataBytes, bytes) / 2;
  }

  #isComparisonDue(now: number): boolean {
    const hasWrites = this.#machine.writes > this.#writesAtCheckpoint;
    return this.#policy.intervalMs > 0 && hasWrites && now >= this.#checkpointAt;
  }

  get #isReplaySlow(): boolean {
    const replayMs = (this.#machine.work - this.#lastMark.work) / WORK_PER_MS;
    return replayMs > Math.max(REPLAY_MS_MAX, this.#snapshotBytes / LOAD_BYTES_PER_MS);
  }

  /** No leader has appended a checkpoint for too long: this member takes a snapshot by itself. */
  get overdue(): boolean {
    return this.#retryAt === 0 && this.#store.logBytes > 2 * this.logBytesMax;
  }
}
