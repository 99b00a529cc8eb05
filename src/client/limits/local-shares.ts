// Enforces this node's share of a limit while the store is down. The share is taken from what was
// left of the limit when this node last saw its counter, and a known lockout stays in force. Each
// event that the node admits counts until the limit's algorithm would have released it.

import type { Clock } from '../../platform/time/clock.js';
import type { LimitDecision } from './charge-batcher.js';
import { type LimitCharge, type LimitRule, lifetimeOf, PAUSE_MAX_MS, turnsLeft } from './rule.js';

/** All times are monotonic. */
interface KnownCounter {
  /** What the store had counted, and when all of that expires. */
  used: number;
  readonly usedUntil: number;
  readonly lockedUntil: number;
  /** What this node has admitted and the store has not counted yet. */
  own: OwnUses | undefined;
}

interface OwnUses {
  /** By the name of the event, in the order of expiry. */
  readonly byName: Map<string, { readonly amount: number; readonly until: number }>;
  amount: number;
  until: number;
}

/** What is left of this node's share of a counter. */
export interface ShareState {
  /** The time until the amount fits; 0 if it does. */
  readonly waitMs: number;
  readonly remaining: number;
  /** The time after which more remains. */
  readonly resetMs: number;
  readonly isLocked?: boolean;
  /** The delay that a leaky bucket imposes. */
  readonly pauseMs?: number;
}

const GENERATION_SIZE = 50_000;

export class LocalShares {
  readonly #clock: Clock;
  /** Counters are forgotten by generations: once one has expired, or the next one is full. */
  #recent = { counters: new Map<string, KnownCounter>(), endsAt: 0 };
  #older = { counters: new Map<string, KnownCounter>(), endsAt: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call with each decision of the store. */
  learn({ units, usage, time, pauseMs }: LimitDecision): void {
    const now = this.#clock.monotonic();
    for (const [at, unit] of units.entries()) {
      const { key, limit } = unit;
      if (limit.whenStoreIsAway !== 'share') continue;
      const own = this.release(unit);
      const counter = usage[at];
      if (!counter) continue;
      const { used, lockedMs } = counter;
      const queuedMs = limit.algorithm === 'leaky-bucket' ? pauseMs : 0;
      const usedUntil = now + queuedMs + lifetimeOf(limit, used, time);
      this.#remember(key, { used, usedUntil, lockedUntil: now + lockedMs, own }, now);
    }
  }

  /** Charges `amount` to the share if it fits, unless `isRead` is set. */
  take(unit: LimitCharge, amount: number, nodes: number, isRead: boolean): ShareState {
    const { key, limit, member } = unit;
    const now = this.#clock.monotonic();
    const known = this.#knownOf(key) ?? { used: 0, usedUntil: 0, lockedUntil: 0, own: undefined };
    const own = known.own ?? { byName: new Map(), amount: 0, until: 0 };
    for (const [name, use] of own.byName) {
      if (use.until > now) break;
      removeUse(own, name);
    }
    // A bucket regains its units one after the other, and each node gets an equal part of them.
    const isBucket = limit.algorithm.endsWith('bucket');
    const turnMs = isBucket ? Math.max(now, known.usedUntil, own.until) - now : 0;
    const leftMs = Math.max(0, known.usedUntil - now);
    const unregained = isBucket ? (leftMs * limit.max) / limit.perMs : Number.POSITIVE_INFINITY;
    const room = limit.burst - (leftMs > 0 ? Math.min(known.used, unregained) : 0);
    const share = shareOf(room, nodes);
    const counted = Math.min(amount, share);
    const isLeaky = limit.algorithm === 'leaky-bucket';
    const isRepeat = own.byName.has(member);
    // The share grows as the store's count expires, which may come before own uses expire.
    const releaseMs = (size: number): number =>
      releasedAt(own, own.amount + Math.min(amount, size) - size) - now;
    const shareMs = isLeaky
      ? turnMs - PAUSE_MAX_MS
      : Math.min(
          releaseMs(share),
          waitForRoom(limit, room, leftMs, (own.amount + amount) * nodes),
          Math.max(leftMs, releaseMs(shareOf(limit.burst, nodes))),
        );
    const roomMs = isLeaky ? 0 : waitForRoom(limit, room, leftMs, amount);
    const isLocked = known.lockedUntil > now;
    const waitMs = Math.max(known.lockedUntil - now, roomMs, isRepeat ? 0 : shareMs);
    if (waitMs > 0) {
      const remaining = isLocked || isLeaky || roomMs > 0 ? 0 : Math.max(0, share - own.amount);
      return { waitMs, remaining, resetMs: waitMs, isLocked };
    }
    if (!isRead && !isRepeat) {
      // A fixed window that the store has not shown ends by this node's clock.
      const isKnownWindow = limit.algorithm === 'fixed-window' && leftMs > 0;
      const lastsMs = isKnownWindow ? leftMs : lifetimeOf(limit, amount * nodes, this.#clock.now());
      own.until = now + turnMs + lastsMs;
      own.amount += counted;
      own.byName.set(member, { amount: counted, until: own.until });
      this.#remember(key, { ...known, own }, now);
    }
    if (isLeaky) {
      const turns = turnsLeft(
        limit,
        lifetimeOf(limit, nodes, 0),
        Math.max(turnMs, own.until - now),
      );
      return { ...turns, waitMs: 0, pauseMs: Math.ceil(turnMs) };
    }
    const remaining = Math.max(0, share - own.amount);
    const resetMs = Math.max(0, releasedAt(own, Math.max(1, own.amount + 1 - share)) - now);
    const growthMs = waitForRoom(limit, room, leftMs, (own.amount + remaining + 1) * nodes);
    return { waitMs: 0, remaining, resetMs: Math.min(resetMs || leftMs, growthMs) };
  }

  /** Undoes take(). Returns the counter's other uses. */
  release({ key, member }: LimitCharge): OwnUses | undefined {
    const own = this.#knownOf(key)?.own;
    if (own !== undefined) removeUse(own, member);
    return own?.byName.size ? own : undefined;
  }

  /** Call when a charge that the store has counted is returned to it. */
  noteRefund(key: string, amount: number): void {
    const known = this.#knownOf(key);
    if (known !== undefined) known.used = Math.max(0, known.used - amount);
  }

  reset(key: string): void {
    for (const { counters } of [this.#recent, this.#older]) counters.delete(key);
  }

  #knownOf(key: string): KnownCounter | undefined {
    return this.#recent.counters.get(key) ?? this.#older.counters.get(key);
  }

  #remember(key: string, counter: KnownCounter, now: number): void {
    if (this.#recent.endsAt <= now) this.#recent.counters.clear();
    if (this.#older.endsAt <= now || this.#recent.counters.size >= GENERATION_SIZE) {
      this.#older = this.#recent;
      this.#recent = { counters: new Map(), endsAt: 0 };
    }
    const { usedUntil, lockedUntil, own } = counter;
    this.#older.counters.delete(key);
    this.#recent.counters.set(key, counter);
    this.#recent.endsAt = Math.max(this.#recent.endsAt, usedUntil, lockedUntil, own?.until ?? 0);
  }
}

function shareOf(room: number, nodes: number): number {
  return Math.max(1, Math.floor(room / nodes));
}

/** The time until `room` has grown to `needed`, if the store's count expires within `leftMs`. */
function waitForRoom(limit: LimitRule, room: number, leftMs: number, needed: number): number {
  if (needed <= room) return 0;
  if (needed > limit.burst) return Number.POSITIVE_INFINITY;
  if (limit.algorithm !== 'token-bucket') return leftMs;
  return leftMs - lifetimeOf(limit, limit.burst - needed, 0);
}

/** When `amount` of these uses will have expired. */
function releasedAt({ byName }: OwnUses, amount: number): number {
  let left = amount;
  for (const use of left > 0 ? byName.values() : []) {
    left -= use.amount;
    if (left <= 0) return use.until;
  }
  return 0;
}

function removeUse(own: OwnUses, name: string): void {
  own.amount -= own.byName.get(name)?.amount ?? 0;
  own.byName.delete(name);
  if (own.byName.size === 0) own.until = 0;
}
