// What a RateLimiter answers, and how that follows from the limiter's verdict.

import type { CounterUsage, LimitDecision } from './charge-batcher.js';
import type { LimitVerdict } from './limiter.js';
import type { CheckedLimit } from './options.js';
import { type LimitCharge, lifetimeOf } from './rule.js';
import { PAUSE_MAX_MS } from './scripts.js';

export interface RateLimitResult {
  readonly allowed: boolean;
  /**
   * Why the call was refused: the `limit` is used up, the key has a `lockout`, the `cost` can
   * never fit, or the store is `unavailable` and the limiter fails closed. Null if allowed.
   */
  readonly reason: 'limit' | 'lockout' | 'cost' | 'unavailable' | null;
  /** The limit that has refused the call, or else the one with the least room. */
  readonly limit: { readonly max: number; readonly perMs: number; readonly by: string | undefined };
  /** What that limit still allows. If the node has decided, what is left of its share. */
  readonly remaining: number;
  /** When a retry can succeed. 0 if the call is allowed, and Infinity if its cost never fits. */
  readonly retryAfterMs: number;
  /** When the window ends or its oldest call expires, or when the bucket has recovered. */
  readonly resetMs: number;
  /** How long the caller must wait for its turn in a leaky bucket. Otherwise 0. */
  readonly delayMs: number;
  /** `node` if this process has decided without the store. */
  readonly decidedBy: 'store' | 'node';
  /** Returns the call's cost to all limits, once. Does nothing after a refusal. Never rejects. */
  refund(): Promise<void>;
}

export interface KeyedCharge extends LimitCharge {
  readonly limit: CheckedLimit;
}

interface CounterState {
  readonly limit: CheckedLimit;
  readonly remaining: number;
  readonly resetMs: number;
  readonly isLocked: boolean;
}

/** The retry delay that a limiter suggests while it fails closed. */
const UNAVAILABLE_RETRY_MS = 1_000;

const nothingToRefund = (): Promise<void> => Promise.resolve();

/** `state` is a read of the limit that is too small. */
export function refusalOfCost(state: RateLimitResult): RateLimitResult {
  const retryAfterMs = Number.POSITIVE_INFINITY;
  return { ...state, allowed: false, reason: 'cost', retryAfterMs, delayMs: 0 };
}

/** `charged` is the cost of a call that is to be charged, and 0 for a read. */
export function resultOf(
  verdict: LimitVerdict<KeyedCharge>,
  units: readonly KeyedCharge[],
  charged: number,
  timeoutMs: number,
): RateLimitResult {
  const { decision } = verdict;
  const isLocal = typeof decision === 'string';
  const stateOf = (unit: KeyedCharge): CounterState =>
    isLocal
      ? localState(verdict, unit)
      : storedState(decision, unit, verdict.isAdmitted ? charged : 0);
  const { limit, remaining, resetMs, isLocked } = verdict.isAdmitted
    ? units.map(stateOf).reduce((least, each) => (each.remaining < least.remaining ? each : least))
    : stateOf(verdict.unit);
  const retryMs = verdict.isAdmitted ? 0 : verdict.retryMs;
  const retryAfterMs = Math.ceil(retryMs ?? UNAVAILABLE_RETRY_MS);
  const cause = isLocked ? 'lockout' : 'limit';
  const refusal = retryMs === null ? 'unavailable' : cause;
  return {
    allowed: verdict.isAdmitted,
    reason: verdict.isAdmitted ? null : refusal,
    limit: { max: limit.max, perMs: limit.perMs, by: limit.by },
    remaining,
    retryAfterMs,
    resetMs: Math.max(Math.ceil(resetMs), retryAfterMs),
    delayMs: verdict.pauseMs ?? 0,
    decidedBy: isLocal ? 'node' : 'store',
    refund: verdict.isAdmitted ? () => verdict.refund(timeoutMs) : nothingToRefund,
  };
}

function localState(
  { shares, isAdmitted }: LimitVerdict<KeyedCharge>,
  unit: KeyedCharge,
): CounterState {
  const { limit } = unit;
  const { remaining = isAdmitted ? limit.burst : 0, isLocked = false } = shares?.get(unit) ?? {};
  return { limit, remaining, resetMs: isAdmitted ? limit.perMs : 0, isLocked };
}

function storedState(
  decision: LimitDecision<KeyedCharge>,
  unit: KeyedCharge,
  charged: number,
): CounterState {
  const { limit } = unit;
  // A counter is only left unread for a repeated name, and each call has a new one.
  const usage: CounterUsage = decision.usage[decision.units.indexOf(unit)]!;
  if (usage.lockedMs > 0) return { limit, remaining: 0, resetMs: usage.lockedMs, isLocked: true };
  if (limit.algorithm === 'leaky-bucket') {
    const intervalMs = limit.perMs / limit.max;
    const queuedMs = decision.pauseMs + charged * intervalMs;
    const turns = Math.floor((PAUSE_MAX_MS - queuedMs) / intervalMs) + 1;
    const remaining = decision.exceeded ? 0 : Math.max(0, Math.min(limit.max, turns));
    return { limit, remaining, resetMs: queuedMs, isLocked: false };
  }
  const { used, oldestLeavesMs } = usage;
  const remaining = Math.max(0, limit.burst - used);
  const resetMs = used === 0 ? 0 : oldestLeavesMs || lifetimeOf(limit, used, decision.time);
  return { limit, remaining, resetMs, isLocked: false };
}
