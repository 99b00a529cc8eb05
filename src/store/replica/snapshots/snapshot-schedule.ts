// Says when a snapshot is due: by the number of writes, the time, the size of the log, or how long
// a restart would take to apply it.

import type { Clock } from '../../../platform/clock.js';
import { WORK_PER_MS } from '../../keyspace/work.js';
import type { Machine } from '../../machine/machine.js';
import type { LogStore } from '../../storage/log-store.js';

export interface SnapshotPolicy {
  /** A snapshot is due after this many writes; 0 for never. */
  readonly intervalWrites: number;
  /** It is due after this time if anything was written, ms; 0 for never. */
  readonly intervalMs: number;
  /** Least time between two snapshots, ms. */
  readonly intervalMsMin: number;
}

/** If the log is smaller than this share of the snapshot, a new one is not worth writing. */
const LOG_SHARE_MIN = 0.5;
/** A snapshot is always due when the log has this size, bytes. */
const LOG_BYTES_MAX = 512 * 2 ** 20;
/** A restart reads the log into memory, so small nodes keep it below this share of their limit. */
const LOG_SHARE_OF_MEMORY = 0.5;
const LOG_BYTES_MIN = 32 * 2 ** 20;
/**
 * A snapshot is also due when long commands and scripts since the last one would take a restart
 * this time, ms, and longer than it takes to load that snapshot.
 */
const REPEATED_MS_MAX = 2000;
/** Bytes of a snapshot that are loaded in a ms. */
const LOADED_PER_MS = 50_000;
/** A failed snapshot is tried again after this time, ms. */
const RETRY_MS = 30_000;

/** What a machine has applied since its start. */
type Applied = Pick<Machine, 'writes' | 'work'>;

export class SnapshotSchedule {
  readonly #policy: SnapshotPolicy;
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly #machine: Applied;
  readonly #store: Pick<LogStore, 'logBytes' | 'snapshot'>;
  readonly #memory: { readonly hardLimit: number };
  /** Wall clock when the last snapshot ended. */
  #lastAt: number;
  /** The same on the monotonic clock. */
  #endedAt: number;
  /** What was applied when the last snapshot began. */
  #last: Applied = { writes: 0, work: 0 };
  /** When a failed snapshot is tried again, monotonic ms; 0 if the last one succeeded. */
  #retryAt = 0;

  constructor(
    policy: SnapshotPolicy,
    clock: Pick<Clock, 'now' | 'monotonic'>,
    machine: Applied,
    store: Pick<LogStore, 'logBytes' | 'snapshot'>,
    memory = { hardLimit: Number.POSITIVE_INFINITY },
  ) {
    this.#memory = memory;
    this.#policy = policy;
    this.#clock = clock;
    this.#machine = machine;
    this.#store = store;
    this.#lastAt = clock.now();
    this.#endedAt = clock.monotonic();
  }

  get logBytesMax(): number {
    const share = LOG_SHARE_OF_MEMORY * this.#memory.hardLimit;
    return Math.min(LOG_BYTES_MAX, Math.max(LOG_BYTES_MIN, share));
  }

  get lastAt(): number {
    return this.#lastAt;
  }

  /** With what was applied when the snapshot began. */
  succeeded({ writes, work }: Applied): void {
    this.#lastAt = this.#clock.now();
    this.#endedAt = this.#clock.monotonic();
    this.#last = { writes, work };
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
    const policy = this.#policy;
    const writes = this.#machine.writes - this.#last.writes;
    const { logBytes, snapshot } = this.#store;
    if (writes === 0 || this.#retryAt > 0) return false;
    if (logBytes > this.logBytesMax) return true;
    const age = this.#clock.monotonic() - this.#endedAt;
    if (age < policy.intervalMsMin) return false;
    if (policy.intervalMs > 0 && age >= policy.intervalMs) return true;
    const repeatedMs = (this.#machine.work - this.#last.work) / WORK_PER_MS;
    const loadingMs = (snapshot?.bytes ?? 0) / LOADED_PER_MS;
    if (repeatedMs > Math.max(REPEATED_MS_MAX, loadingMs)) return true;
    const worth = logBytes >= LOG_SHARE_MIN * (snapshot?.bytes ?? 0);
    return policy.intervalWrites > 0 && writes >= policy.intervalWrites && worth;
  }

  /** No leader has appended a checkpoint for too long: this member takes a snapshot by itself. */
  get overdue(): boolean {
    return this.#retryAt === 0 && this.#store.logBytes > 2 * this.logBytesMax;
  }
}
