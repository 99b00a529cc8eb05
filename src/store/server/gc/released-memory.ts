// Forces garbage collection after a large deletion, and when a busy node becomes idle. V8 collects
// only on allocation, so an idle process would keep its garbage. It also shrinks the young
// generation only when the process is idle.

import { type ProcessInfo, SMALL_HEAP_BYTES } from '../../../platform/process.js';

const GARBAGE_BYTES_MIN = 32 * 2 ** 20;
/** Maximum interval between repeated collections, in checks. */
const BACKOFF_MAX = 32;
/** A node is idle if it uses at most this much CPU time between checks. A snapshot uses more. */
const IDLE_CPU_SECONDS_MAX = 0.08;
/**
 * Collect after this many idle checks, and again after as many more. V8 shrinks the young
 * generation at the second collection, if little was allocated for five seconds.
 */
const IDLE_CHECKS_MIN = 6;
/**
 * A collection also drops compiled code, which can take seconds to rebuild. The node must therefore
 * be idle for as long as it was busy, up to this many checks. If work resumes within this many
 * checks, the required idle time doubles.
 */
const IDLE_CHECKS_MAX = 300;
/**
 * With more requests than this between checks, the idle collection is skipped. Clients would notice
 * its pause, and the node allocates enough for V8 to collect by itself.
 */
const IDLE_REQUESTS_MAX = 5;
/** An idle collection costs as much as ten idle seconds, so it must free this much. */
const IDLE_GAIN_BYTES_MIN = 12 * 2 ** 20;
/** Maximum live heap for a forced collection, which blocks for about 1 ms per MB. */
const LIVE_HEAP_MAX = 128 * 2 ** 20;
/**
 * A busy node postpones the collection of this much garbage until it is quiet. A queue that has
 * just drained still needs its compiled code, and will soon need the memory again.
 */
const BUSY_GARBAGE_MAX = 256 * 2 ** 20;

type Runtime = Pick<ProcessInfo, 'collectGarbage' | 'cpu' | 'memory'>;

export class ReleasedMemory {
  readonly #process: Runtime;
  readonly #usedAtStart: number;
  /** Peak data size since the last release, in bytes. */
  #peakBytes = 0;
  /** At this size the data has grown back, and the release is cancelled. */
  #regrownBytes = 0;
  /** Checks from the last collection to the next one; 0 if there is nothing to collect. */
  #gcBackoff = 0;
  #checksUntilGc = 0;
  #lastCpuSeconds = 0;
  #lastRequests = 0;
  /** Number of consecutive idle checks. */
  #idleChecks = Number.POSITIVE_INFINITY;
  /** Idle checks required before the first collection. */
  #idleChecksNeeded = IDLE_CHECKS_MIN;
  /** Busy checks since the last idle collection. */
  #busyChecks = 0;
  /** Resident memory and data size after the last forced collection, in bytes. */
  #collected = { rss: 0, bytes: 0 };

  constructor(process: Runtime) {
    this.#process = process;
    this.#usedAtStart = process.memory().used;
  }

  /** Call once per second with the data size and the total number of reads and writes. */
  check(bytes: number, requests = 0): void {
    const isServing = requests - this.#lastRequests > IDLE_REQUESTS_MAX;
    this.#lastRequests = requests;
    this.#collectWhenIdle(bytes, isServing);
    this.#collectAfterDeletion(bytes);
  }

  #collectWhenIdle(bytes: number, isServing: boolean): void {
    const seconds = this.#cpuSeconds();
    const isBusy = seconds - this.#lastCpuSeconds > IDLE_CPU_SECONDS_MAX;
    this.#lastCpuSeconds = seconds;
    if (isBusy && this.#idleChecks >= this.#idleChecksNeeded) {
      this.#idleChecksNeeded =
        this.#idleChecks < IDLE_CHECKS_MAX ? 2 * this.#idleChecks : IDLE_CHECKS_MIN;
      this.#busyChecks = 0;
    }
    if (isBusy)
      this.#idleChecksNeeded = Math.max(
        this.#idleChecksNeeded,
        Math.min(++this.#busyChecks, IDLE_CHECKS_MAX),
      );
    this.#idleChecks = isBusy ? 0 : this.#idleChecks + 1;
    const isTime =
      this.#idleChecks === this.#idleChecksNeeded ||
      this.#idleChecks === this.#idleChecksNeeded + IDLE_CHECKS_MIN;
    if (isTime && !isServing && this.#isWorthCollecting(bytes)) this.#collect(bytes);
  }

  /** The possible gain is the process's growth, the deleted data, or the heap's unused space. */
  #isWorthCollecting(bytes: number): boolean {
    const { rss, heapUsed, heapTotal } = this.#process.memory();
    const garbage = rss - this.#collected.rss + Math.max(0, this.#collected.bytes - bytes);
    const gain = Math.max(garbage, heapTotal - heapUsed);
    return heapUsed < SMALL_HEAP_BYTES && gain >= IDLE_GAIN_BYTES_MIN;
  }

  /** Collects garbage without counting the CPU time as activity. */
  #collect(bytes: number): void {
    const before = this.#cpuSeconds();
    this.#process.collectGarbage();
    this.#collected = { rss: this.#process.memory().rss, bytes };
    this.#lastCpuSeconds += this.#cpuSeconds() - before;
  }

  #cpuSeconds(): number {
    const { user, system } = this.#process.cpu();
    return user + system;
  }

  /**
   * Collects only if the live heap is small, and smaller than the deleted data, because the pause
   * grows with it. Retries while something, such as a running snapshot, still references that data.
   */
  #collectAfterDeletion(bytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, bytes);
    if (this.#peakBytes - bytes >= Math.max(GARBAGE_BYTES_MIN, bytes)) {
      this.#regrownBytes = (this.#peakBytes + bytes) / 2;
      this.#peakBytes = bytes;
      this.#gcBackoff = this.#checksUntilGc = 1;
    }
    if (this.#gcBackoff === 0 || --this.#checksUntilGc > 0) return;
    const needed = this.#usedAtStart + 2 * bytes + GARBAGE_BYTES_MIN;
    const { used, heapUsed } = this.#process.memory();
    const isLong = Math.min(bytes, heapUsed) > LIVE_HEAP_MAX;
    if (this.#gcBackoff > BACKOFF_MAX || used < needed || isLong || bytes >= this.#regrownBytes) {
      this.#gcBackoff = 0;
      return;
    }
    const isShortPause = this.#idleChecks < Math.min(this.#busyChecks, IDLE_CHECKS_MIN);
    if (isShortPause && used < needed + BUSY_GARBAGE_MAX) return;
    this.#collect(bytes);
    this.#gcBackoff *= 2;
    this.#checksUntilGc = this.#gcBackoff;
  }
}
