// Enforces this node's share of a limit while the store is down. The share is taken from what was
// left of the limit when this node last saw its counter, and a known lockout stays in force.

import type { Clock } from '../../platform/clock.js';
import type { LimitDecision } from './charge-batcher.js';
import { LocalLimiter } from './local-limiter.js';
import { type LimitCharge, lifetimeOf } from './rule.js';

interface KnownUsage {
  readonly used: number;
  /** In monotonic ms. */
  readonly seenAt: number;
  /** How long after that the lockout ends. */
  readonly lockedMs: number;
  /** How long after that all of the usage has expired. */
  readonly lastsMs: number;
}

/** What is left of this node's share of a counter. */
export interface ShareState {
  /** The time until the amount fits; 0 if it does. */
  readonly waitMs: number;
  readonly remaining: number;
  readonly isLocked: boolean;
}

/** Counters are forgotten by generations: once one has expired, or the next one is full. */
class Generation {
  readonly counters = new Map<string, KnownUsage>();
  /** When the last of them expires, in monotonic ms. */
  endsAt = 0;
}

const GENERATION_SIZE = 50_000;

export class LocalShares {
  readonly #clock: Clock;
  readonly #admitted = new LocalLimiter();
  #recent = new Generation();
  #older = new Generation();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call with each decision of the store. */
  learn({ units, usage, time }: LimitDecision): void {
    const seenAt = this.#clock.monotonic();
    this.#admitted.expire(seenAt);
    for (const [at, { key, limit, member }] of units.entries()) {
      const counter = usage[at];
      if (!counter || limit.whenStoreIsAway !== 'share') continue;
      const { used, lockedMs } = counter;
      const lastsMs = lifetimeOf(limit, used, time);
      this.#remember(key, { used, lockedMs, seenAt, lastsMs }, seenAt);
      this.#admitted.release(key, member);
    }
  }

  /** Charges `amount` to the share if it fits, unless `isRead` is set. */
  take(unit: LimitCharge, amount: number, nodes: number, isRead: boolean): ShareState {
    const { key, limit, member } = unit;
    const now = this.#clock.monotonic();
    const known = this.#knownOf(key) ?? { used: 0, lockedMs: 0, seenAt: now, lastsMs: 0 };
    const ageMs = now - known.seenAt;
    const lockedMs = known.lockedMs - ageMs;
    if (lockedMs > 0) return { waitMs: lockedMs, remaining: 0, isLocked: true };
    const leftMs = known.lastsMs - ageMs;
    const isBucket = limit.algorithm.endsWith('bucket');
    const used = leftMs <= 0 ? 0 : known.used * (isBucket ? leftMs / known.lastsMs : 1);
    if (used + amount > limit.burst) return { waitMs: leftMs, remaining: 0, isLocked: false };
    const rest = limit.max - (used * limit.max) / limit.burst;
    const share = { max: Math.max(1, Math.floor(rest / nodes)), windowMs: limit.perMs };
    const counted = Math.min(amount, share.max);
    const waitMs = isRead
      ? this.#admitted.waitFor(key, share, now, counted)
      : this.#admitted.take(key, share, now, counted, member);
    const remaining = Math.max(0, share.max - this.#admitted.used(key));
    return { waitMs, remaining, isLocked: false };
  }

  /** Undoes take(). */
  release({ key, member }: LimitCharge): void {
    this.#admitted.release(key, member);
  }

  /** Call when a charge that the store has counted is returned to it. */
  noteRefund(key: string, amount: number): void {
    const known = this.#knownOf(key);
    if (known === undefined) return;
    const used = Math.max(0, known.used - amount);
    this.#remember(key, { ...known, used }, this.#clock.monotonic());
  }

  reset(key: string): void {
    this.#admitted.reset(key);
    for (const { counters } of [this.#recent, this.#older]) counters.delete(key);
  }

  #knownOf(key: string): KnownUsage | undefined {
    return this.#recent.counters.get(key) ?? this.#older.counters.get(key);
  }

  #remember(key: string, usage: KnownUsage, now: number): void {
    if (this.#recent.endsAt <= now) this.#recent.counters.clear();
    if (this.#older.endsAt <= now || this.#recent.counters.size >= GENERATION_SIZE) {
      this.#older = this.#recent;
      this.#recent = new Generation();
    }
    const endsAt = usage.seenAt + Math.max(usage.lastsMs, usage.lockedMs);
    this.#older.counters.delete(key);
    this.#recent.counters.set(key, usage);
    this.#recent.endsAt = Math.max(this.#recent.endsAt, endsAt);
  }
}
