// Repeats the store's refusal to a client that floods, so that its tries cost no log entries.
//
// Only an identical request gets a cached refusal: the same counters, rules and amount. With other
// counters, another limit might impose a longer wait, or start a lockout.

import type { Clock } from '../../platform/time/clock.js';
import type { ChargeRequest, CounterUsage, LimitDecision } from './charge-batcher.js';
import { invalidateCounters, versionOf } from './counter-versions.js';
import type { LimitCharge, LimitRule } from './rule.js';

/** A request that is refused again and again. All times are monotonic. */
interface Streak {
  readonly since: number;
  lastAt: number;
  refusals: number;
  last?: StoreRefusal;
}

interface StoreRefusal {
  readonly decision: LimitDecision;
  /** The version of the counters when the store was asked. */
  readonly version: number;
  readonly answeredAt: number;
  /** The earliest time at which the store admits the request, unless a counter is changed. */
  readonly fitsAt: number;
  /** The refusal may be repeated until then. */
  readonly until: number;
}

/**
 * A streak is a flood once it has reached both bounds. A test that exceeds a limit, flushes the
 * store and checks again stays below them.
 */
const FLOOD_REFUSALS = 50;
const FLOOD_MS = 500;
/** A longer pause ends a streak. */
const PAUSE_MS = 250;
/** The longest delay until a change by another process takes effect. */
const CACHED_MS = 250;
/** The store rounds the time down, and a wait up. */
const ROUNDING_MS = 2;
const GENERATION_SIZE = 2_500;

export class RefusalCache {
  readonly #clock: Clock;
  /** Streaks are forgotten by generations, which needs no timer. */
  #recent = new Map<string, Streak>();
  #older = new Map<string, Streak>();
  #rotatesAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The refusal that the store would give now; undefined if the store must be asked. */
  find<Unit extends LimitCharge>(request: ChargeRequest<Unit>): LimitDecision<Unit> | undefined {
    if (this.#isEmpty || !isCacheable(request)) return undefined;
    const now = this.#clock.monotonic();
    const id = idOf(request);
    const streak = this.#streakOf(id, now);
    if (!streak?.last || !isFlood(streak)) return undefined;
    const { decision, version, answeredAt, until } = streak.last;
    if (now >= until || version !== versionOf(request.units)) return undefined;
    this.#count(id, now);
    return aged(decision, request.units, Math.floor(now - answeredAt));
  }

  /** Call before the store is asked, and pass its decision to the result. */
  observe(request: ChargeRequest): (decision: LimitDecision) => void {
    const askedAt = this.#clock.monotonic();
    const version = versionOf(request.units);
    return (decision) => {
      if (request.action === 'read') return;
      const answeredAt = this.#clock.monotonic();
      if (decision.exceeded === undefined) {
        invalidateCounters(decision.units);
        this.#endIfCleared(request, askedAt, answeredAt);
      } else if (isCacheable(request)) {
        const streak = this.#count(idOf(request), answeredAt);
        const fitsAt = askedAt + decision.retryMs - ROUNDING_MS;
        const until = askedAt + Math.min(CACHED_MS, validMsOf(decision) - ROUNDING_MS);
        streak.last = { decision, version, answeredAt, fitsAt, until };
      }
    };
  }

  /**
   * A request that is admitted earlier than announced has been reset or flushed. Without this, the
   * refusals of a whole test suite would add up to a flood.
   */
  #endIfCleared(request: ChargeRequest, askedAt: number, now: number): void {
    if (this.#isEmpty) return;
    const id = idOf(request);
    const last = this.#streakOf(id, now)?.last;
    if (last === undefined || askedAt < last.answeredAt || now >= last.fitsAt) return;
    this.#recent.delete(id);
    this.#older.delete(id);
  }

  get #isEmpty(): boolean {
    return this.#recent.size + this.#older.size === 0;
  }

  #streakOf(id: string, now: number): Streak | undefined {
    if (now >= this.#rotatesAt || this.#recent.size >= GENERATION_SIZE) {
      this.#older = this.#recent;
      this.#recent = new Map();
      this.#rotatesAt = now + PAUSE_MS;
    }
    const streak = this.#recent.get(id) ?? this.#older.get(id);
    return streak && now - streak.lastAt <= PAUSE_MS ? streak : undefined;
  }

  #count(id: string, now: number): Streak {
    const streak = this.#streakOf(id, now) ?? { since: now, lastAt: now, refusals: 0 };
    streak.lastAt = now;
    streak.refusals += 1;
    this.#recent.set(id, streak);
    return streak;
  }
}

function isFlood({ refusals, since, lastAt }: Streak): boolean {
  return refusals >= FLOOD_REFUSALS && lastAt - since >= FLOOD_MS;
}

function isCacheable({ action = 'charge', mayBeCounted }: ChargeRequest): boolean {
  return action === 'charge' && !mayBeCounted;
}

function idOf({ units, amount }: ChargeRequest): string {
  const terms = units.map(({ key, limit }) => [
    key,
    limit.max,
    limit.perMs,
    limit.burst,
    limit.lockoutMs,
  ]);
  return JSON.stringify([amount, terms]);
}

/** The time until the request fits, a lockout ends, or the exceeded window frees a unit. */
function validMsOf({ units, usage, exceeded, retryMs }: LimitDecision): number {
  const times = usage.flatMap((counter, at) => {
    const isFullWindow = units[at] === exceeded && exceeded?.limit.algorithm === 'sliding-window';
    return counter ? [counter.lockedMs, isFullWindow ? counter.oldestLeavesMs : 0] : [];
  });
  return Math.min(retryMs, ...times.filter((ms) => ms > 0));
}

/** The decision as it is `ms` later, for other units of the same counters. */
function aged<Unit extends LimitCharge>(
  decision: LimitDecision,
  units: readonly Unit[],
  ms: number,
): LimitDecision<Unit> {
  return {
    ...decision,
    units,
    usage: decision.usage.map((counter, at) => counter && agedUsage(counter, units[at]!.limit, ms)),
    exceeded: units[decision.units.indexOf(decision.exceeded!)],
    retryMs: decision.retryMs - ms,
    time: decision.time + ms,
    isCached: true,
  };
}

function agedUsage(counter: CounterUsage, limit: LimitRule, ms: number): CounterUsage {
  const { used, lockedMs, oldestLeavesMs } = counter;
  const tokenMs = limit.perMs / limit.max;
  const sinceFirstMs = ms - (oldestLeavesMs || tokenMs);
  const regained = limit.algorithm === 'token-bucket' ? Math.floor(sinceFirstMs / tokenMs) + 1 : 0;
  return {
    used: Math.max(0, used - regained),
    lockedMs: Math.max(0, lockedMs - ms),
    oldestLeavesMs: Math.max(0, oldestLeavesMs + regained * tokenMs - ms),
  };
}
