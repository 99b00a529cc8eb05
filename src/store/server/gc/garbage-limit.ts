// Keeps garbage from filling the memory. Left alone, V8 lets its heap grow to four times the live
// data, and frees dead buffers late.

import type { ProcessInfo } from '../../../platform/process.js';
import type { Clock } from '../../../platform/time/clock.js';

const MB = 2 ** 20;
/** Reading the memory use costs a system call, so it is rare while memory is plentiful. */
const CHECK_MS = 100;
const TIGHT_CHECK_MS = 10;
const CHECK_MS_MAX = 2000;
/** Checks are spaced so that memory that grows at this rate is noticed before it is tight. */
const GROWTH_BYTES_PER_MS = MB;
/** The target for resident memory is twice the data limit, but at least this. */
const TARGET_BYTES_MIN = 512 * MB;
/** Above this share of the target, V8 starts its incremental collections earlier. */
const TIGHT_SHARE = 0.3;
/** This close to the target, garbage is collected at once. */
const HEADROOM_BYTES = 160 * MB;
/** A forced collection needs at least this much garbage to be worth its pause. */
const GARBAGE_MIN = 40 * MB;
/** A larger heap would pause for too long. Incremental collection is enough there. */
const HEAP_MAX = 512 * MB;
/** The time between two forced collections is at least this multiple of their duration. */
const GC_INTERVAL_FACTOR = 2;

type Runtime = Pick<ProcessInfo, 'memory' | 'collectOnce' | 'limitHeapGrowth'>;

export class GarbageLimit {
  readonly #process: Runtime;
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #processLimit: number;
  #nextCheckAt = 0;
  /** Calls of `makeRoom` since the last `check`. */
  #requestsInTurn = 0;
  #isMemoryTight = false;
  /** The lowest memory use beyond the data since the last forced collection. */
  #overheadBytes = 0;

  /** `processLimit`: the memory that the process may use, in bytes. */
  constructor(process: Runtime, clock: Pick<Clock, 'monotonic'>, processLimit: number) {
    this.#process = process;
    this.#clock = clock;
    this.#processLimit = processLimit;
  }

  /** Called within a command that is about to allocate `bytes`. The next turn would be too late. */
  makeRoom(bytes: number, dataBytes: number): void {
    // Under a steady load of small commands, `check` is enough.
    if (this.#requestsInTurn++ === 0 && bytes < GARBAGE_MIN) return;
    const { rss, used, heapUsed } = this.#process.memory();
    if (rss + bytes < this.#processLimit - HEADROOM_BYTES || heapUsed > HEAP_MAX) return;
    const now = this.#clock.monotonic();
    if (bytes < GARBAGE_MIN && (now < this.#nextCheckAt || used - dataBytes < 2 * GARBAGE_MIN))
      return;
    this.#process.collectOnce?.();
    const end = this.#clock.monotonic();
    this.#nextCheckAt = end + (end - now);
  }

  /** Called in each turn, with the size of the data and its limit. */
  check(dataBytes: number, dataLimit: number): void {
    this.#requestsInTurn = 0;
    const now = this.#clock.monotonic();
    if (now < this.#nextCheckAt) return;
    const target = Math.min(this.#processLimit, Math.max(TARGET_BYTES_MIN, 2 * dataLimit));
    const { rss, used, heapUsed } = this.#process.memory();
    const isTight = rss > TIGHT_SHARE * target;
    const safeMs = Math.min((TIGHT_SHARE * target - rss) / GROWTH_BYTES_PER_MS, CHECK_MS_MAX);
    this.#nextCheckAt = now + (isTight ? TIGHT_CHECK_MS : Math.max(CHECK_MS, safeMs));
    if (isTight !== this.#isMemoryTight) this.#process.limitHeapGrowth?.(isTight);
    this.#isMemoryTight = isTight;
    this.#overheadBytes = Math.min(this.#overheadBytes, used - dataBytes);
    const garbage = used - dataBytes - this.#overheadBytes;
    if (rss < target - HEADROOM_BYTES || garbage < GARBAGE_MIN || heapUsed > HEAP_MAX) return;
    this.#process.collectOnce?.();
    this.#overheadBytes = this.#process.memory().used - dataBytes;
    const end = this.#clock.monotonic();
    this.#nextCheckAt = end + GC_INTERVAL_FACTOR * (end - now);
  }
}
