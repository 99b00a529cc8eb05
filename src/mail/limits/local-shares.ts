// Enforces this node's share of a limit while the store is down. The share is taken from what was
// left of the limit when this node last saw its counter, and a known lockout stays in force.

import type { Clock } from '../../platform/clock.js';
import type { CounterUsage, LimitCharge, LimitDecision } from './charge-batcher.js';
import type { Limit } from './limit.js';
import { LocalLimiter } from './local-limiter.js';

interface KnownUsage extends CounterUsage {
  /** In monotonic ms. */
  readonly seenAt: number;
  /** How long after that all of the usage has expired. */
  readonly lastsMs: number;
}

/** The least recently seen counters are forgotten, this many at a time. */
const GENERATION_SIZE = 50_000;

export class LocalShares {
  readonly #clock: Clock;
  readonly #admitted = new LocalLimiter();
  #recent = new Map<string, KnownUsage>();
  #older = new Map<string, KnownUsage>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call with each decision of the store. */
  learn({ units, usage, time }: LimitDecision): void {
    const seenAt = this.#clock.monotonic();
    for (const [at, { key, limit, member }] of units.entries()) {
      const counter = usage[at];
      if (!counter || limit.of === 'open-connections') continue;
      const { used, lockedMs } = counter;
      this.#remember(key, { used, lockedMs, seenAt, lastsMs: lifetimeOf(limit, used, time) });
      this.#admitted.release(key, member);
    }
  }

  /** Charges the unit and returns 0, or returns the retry delay in ms. */
  take({ key, limit, member }: LimitCharge, amount: number, nodes: number): number {
    const now = this.#clock.monotonic();
    const known = this.#knownOf(key) ?? { used: 0, lockedMs: 0, seenAt: now, lastsMs: 0 };
    const ageMs = now - known.seenAt;
    if (ageMs < known.lockedMs) return known.lockedMs - ageMs;
    const leftMs = known.lastsMs - ageMs;
    const isBucket = limit.algorithm.endsWith('bucket');
    const used = leftMs <= 0 ? 0 : known.used * (isBucket ? leftMs / known.lastsMs : 1);
    if (used + amount > limit.burst) return leftMs;
    const rest = limit.max - (used * limit.max) / limit.burst;
    const share = { max: Math.max(1, Math.floor(rest / nodes)), windowMs: limit.perMs };
    return this.#admitted.take(key, share, now, Math.min(amount, share.max), member);
  }

  /** Undoes take(). */
  release({ key, member }: LimitCharge): void {
    this.#admitted.release(key, member);
  }

  /** Call when a charge that the store has counted is returned to it. */
  noteRefund(key: string, amount: number): void {
    const known = this.#knownOf(key);
    if (known) this.#remember(key, { ...known, used: Math.max(0, known.used - amount) });
  }

  #knownOf(key: string): KnownUsage | undefined {
    return this.#recent.get(key) ?? this.#older.get(key);
  }

  #remember(key: string, usage: KnownUsage): void {
    if (this.#recent.set(key, usage).size < GENERATION_SIZE) return;
    this.#older = this.#recent;
    this.#recent = new Map();
  }
}

function lifetimeOf({ algorithm, perMs, max }: Limit, used: number, storeTime: number): number {
  if (algorithm === 'sliding-window') return perMs;
  if (algorithm === 'fixed-window') return perMs - (storeTime % perMs);
  return (used * perMs) / max;
}
