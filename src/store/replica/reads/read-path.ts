// Shares the core's read indexes among their three users: the reads of clients, the probes for lag,
// and the probes for staleness. The ID of a request tells which of them has asked.

import type { GroupContext } from '../group-context.js';
import type { Pacing } from '../pacing.js';
import type { LagMonitor } from './lag-monitor.js';
import type { Reads } from './reads.js';
import { FIRST_PROBE_ID, type Staleness } from './staleness.js';

export interface ReadPathDeps extends Pick<GroupContext, 'core' | 'machine' | 'clock'> {
  readonly reads: Reads;
  readonly lag: LagMonitor;
  readonly staleness: Staleness;
  readonly pacing: Pacing;
  /** Lease reads are enabled, so the core needs the current time. */
  readonly leaseReads: boolean;
}

export class ReadPath {
  readonly lag: LagMonitor;
  readonly leaseReads: boolean;
  readonly #deps: ReadPathDeps;
  readonly #reads: Reads;
  /** The time of the last poll: precise enough for time limits. */
  #lastPollAt = 0;

  constructor(deps: ReadPathDeps) {
    this.#deps = deps;
    this.#reads = deps.reads;
    this.lag = deps.lag;
    this.leaseReads = deps.leaseReads;
  }

  /** True while clients' reads wait for a read index, or for its entry. */
  get isPending(): boolean {
    return this.#reads.isPending;
  }

  get needsTurn(): boolean {
    return this.#reads.waiting > 0 || this.#reads.isPending || this.lag.unsure;
  }

  /** True while probes rely on frequent polls. */
  get isProbing(): boolean {
    const { core, lag, staleness } = this.#deps;
    return lag.unsure || lag.behind || (staleness.limitMs > 0 && !core.isAlone);
  }

  /** Updates the core's clock. Call this before each use of the read lease. */
  updateLeaseClock(): void {
    if (this.leaseReads) this.#deps.core.advance(this.#deps.clock.monotonic());
  }

  /** Requests a read index. Returns false if no read waits, or if the batch is still filling. */
  requestIndex(now: number): boolean {
    const reads = this.#reads;
    if (!this.#deps.pacing.sendsReads(reads.waiting, reads.inFlight, now)) return false;
    reads.dispatch(this.#lastPollAt);
    return true;
  }

  /** Runs reads speculatively while their request is in flight. */
  runEarly(): void {
    this.#reads.runEarly(this.#deps.machine.appliedIndex);
  }

  answered(id: number, index: number): void {
    if (id < 0) this.lag.answered(id, index);
    else if (id >= FIRST_PROBE_ID) this.#deps.staleness.answered(id, index);
    else this.#reads.answered(id, index, this.#deps.machine.appliedIndex);
  }

  /** A read index may name an entry that the next leader lacks (raft/announcements.ts). */
  dropUncommittedIndexes(): void {
    const { commitIndex } = this.#deps.core;
    this.#reads.retryAbove(commitIndex);
    this.lag.retryAbove(commitIndex);
  }

  /** Reads from before `expiredAt` fail. That time and `awakeMs` exclude stalls; `now` does not. */
  poll(awakeMs: number, expiredAt: number, now: number): void {
    this.#lastPollAt = awakeMs;
    this.#reads.poll(awakeMs, expiredAt);
    this.#deps.staleness.poll(now);
  }
}
