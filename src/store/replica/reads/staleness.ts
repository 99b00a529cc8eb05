// Bounds the staleness of local reads without comparing clocks. The member requests a read index at
// intervals. Once it has applied that index, it has every write that was acknowledged before the
// request left, so its data is no older than the request, by its own monotonic clock.
//
// Heartbeats would not prove this: they may come late, or from a leader that was deposed.

import type { Clock } from '../../../platform/time/clock.js';

export interface StalenessDeps {
  readonly core: { readonly leader: string; readIndex(id: number): void };
  readonly machine: { readonly appliedIndex: number };
  readonly clock: Pick<Clock, 'monotonic'>;
}

/** `unknown`: the first probe is still in flight, and reads wait for it. */
export type StalenessVerdict = 'fresh' | 'unknown' | 'stale';

interface Probe {
  readonly id: number;
  /** Monotonic ms. */
  readonly sentAt: number;
  /** Infinity until the leader has answered. */
  index: number;
}

/** Probes are numbered from here on, above the requests of reads.ts. */
export const FIRST_PROBE_ID = 2 ** 50;
const PROBES_PER_LIMIT = 5;
const INTERVAL_MS_MAX = 1000;
/** How long reads wait for a probe after the limit was changed or the process was stalled. */
const GRACE_MS = 1000;
/** A longer gap between two polls is a stall, such as a long script. */
const STALL_MS = 100;

export class Staleness {
  /** Called when the reads that got the verdict `unknown` should ask again. */
  onKnown: () => void = () => {};
  readonly #deps: StalenessDeps;
  #limitMs = 0;
  /** Oldest first. */
  #probes: Probe[] = [];
  #nextId = FIRST_PROBE_ID;
  /** The data has all writes that were acknowledged before this time. All times are monotonic. */
  #freshAsOf = Number.NEGATIVE_INFINITY;
  #probedAt = Number.NEGATIVE_INFINITY;
  #polledAt = Number.NEGATIVE_INFINITY;
  #graceUntil = Number.NEGATIVE_INFINITY;
  #hasWaiters = false;

  constructor(deps: StalenessDeps) {
    this.#deps = deps;
  }

  /** 0 allows any staleness, and stops the probes. */
  get limitMs(): number {
    return this.#limitMs;
  }

  set limitMs(limitMs: number) {
    if (limitMs === this.#limitMs) return;
    this.#limitMs = limitMs;
    this.#graceUntil = this.#deps.clock.monotonic() + GRACE_MS;
  }

  verdict(): StalenessVerdict {
    const now = this.#deps.clock.monotonic();
    if (now - this.#freshAsOf <= this.#limitMs) return 'fresh';
    this.#updateFreshness();
    if (now - this.#freshAsOf <= this.#limitMs) return 'fresh';
    this.#noteStall(now);
    if (now >= this.#graceUntil || this.#deps.core.leader === '') return 'stale';
    this.#hasWaiters = true;
    return 'unknown';
  }

  /** Called often. The caller schedules a turn. */
  poll(now: number): void {
    if (this.#limitMs > 0) {
      this.#updateFreshness();
      this.#noteStall(now);
      this.#sendProbeIfDue(now);
    }
    this.#polledAt = now;
    if (!this.#hasWaiters) return;
    this.#hasWaiters = false;
    this.onKnown();
  }

  /** The answer to a probe; `index` is -1 if it was refused. */
  answered(id: number, index: number): void {
    const at = this.#probes.findIndex((probe) => probe.id === id);
    if (at < 0) return;
    if (index < 0) this.#probes.splice(at, 1);
    else this.#probes[at]!.index = index;
  }

  #sendProbeIfDue(now: number): void {
    const { core } = this.#deps;
    const intervalMs = Math.min(this.#limitMs / PROBES_PER_LIMIT, INTERVAL_MS_MAX);
    if (now - this.#probedAt < intervalMs || core.leader === '') return;
    this.#probedAt = now;
    this.#probes = this.#probes.filter(({ sentAt }) => now - sentAt <= this.#limitMs);
    const id = this.#nextId++;
    this.#probes.push({ id, sentAt: now, index: Number.POSITIVE_INFINITY });
    core.readIndex(id);
  }

  #updateFreshness(): void {
    const { appliedIndex } = this.#deps.machine;
    const last = this.#probes.findLastIndex(({ index }) => index <= appliedIndex);
    if (last < 0) return;
    this.#freshAsOf = this.#probes[last]!.sentAt;
    this.#probes.splice(0, last + 1);
  }

  /** Only data that was fresh before the stall gets a grace period, so reads cannot hang. */
  #noteStall(now: number): void {
    const wasFresh = this.#polledAt - this.#freshAsOf <= this.#limitMs;
    if (!wasFresh || now - this.#polledAt <= STALL_MS) return;
    this.#graceUntil = now + GRACE_MS;
    this.#polledAt = now;
  }
}
