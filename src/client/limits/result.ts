// What a RateLimiter answers, and how that follows from the limiter's verdict.

import type { LimitDecision } from './charge-batcher.js';
import type { LimitVerdict } from './limiter.js';
import type { ShareState } from './local-shares.js';
import type { CheckedLimit } from './options.js';
import { type LimitCharge, lifetimeOf, turnsLeft } from './rule.js';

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
  /**
   * The wait after which the same call is allowed, unless other calls come first. 0 if it is
   * allowed now, Infinity if its cost never fits, and a guess if the store is `unavailable`.
   */
  readonly retryAfterMs: number;
  /** The wait until `remaining` grows. After a refusal that a wait cures, `retryAfterMs`. */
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

type CounterState = Pick<ShareState, 'remaining' | 'resetMs' | 'isLocked'>;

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
  const candidates = verdict.isAdmitted ? units : [verdict.unit];
  const states = candidates.map((unit) => {
    if (!isLocal) return storedState(decision, unit, verdict.isAdmitted ? charged : 0);
    const remaining = verdict.isAdmitted ? unit.limit.burst : 0;
    return verdict.shares?.get(unit) ?? { remaining, resetMs: 0 };
  });
  const strictest: CounterState = states.reduce(stricterOf);
  const { remaining, resetMs, isLocked } = strictest;
  const { limit } = candidates[states.indexOf(strictest)]!;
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
    resetMs: verdict.isAdmitted ? Math.ceil(resetMs) : retryAfterMs,
    delayMs: verdict.pauseMs ?? 0,
    decidedBy: isLocal ? 'node' : 'store',
    refund: verdict.isAdmitted ? () => verdict.refund(timeoutMs) : nothingToRefund,
  };
}

/** Of two limits with equal room, the one that resets later holds the caller back. */
function stricterOf(a: CounterState, b: CounterState): CounterState {
  return (a.remaining - b.remaining || b.resetMs - a.resetMs) <= 0 ? a : b;
}

function storedState(
  decision: LimitDecision<KeyedCharge>,
  unit: KeyedCharge,
  charged: number,
): CounterState {
  const { limit } = unit;
  // A counter is only left unread for a repeated name, and each call has a new one.
  const { used, lockedMs, oldestLeavesMs } = decision.usage[decision.units.indexOf(unit)]!;
  if (lockedMs > 0) return { remaining: 0, resetMs: lockedMs, isLocked: true };
  if (limit.algorithm === 'leaky-bucket') {
    const intervalMs = limit.perMs / limit.max;
    if (decision.exceeded) return { remaining: 0, resetMs: decision.retryMs };
    return turnsLeft(limit, intervalMs, decision.pauseMs + charged * intervalMs);
  }
  const resetMs = used === 0 ? 0 : oldestLeavesMs || lifetimeOf(limit, 1, decision.time);
  return { remaining: Math.max(0, limit.burst - used), resetMs };
}
