// A rate limit as the limiter sees it, whatever it counts.

/** The maximum time by which a leaky bucket delays a reply. */
export const PAUSE_MAX_MS = 10_000;

export const ALGORITHMS = [
  'sliding-window',
  'fixed-window',
  'token-bucket',
  'leaky-bucket',
] as const;

export type Algorithm = (typeof ALGORITHMS)[number];

/** Each algorithm has its own key, so a change of algorithm never reads incompatible state. */
export const COUNTER_SUFFIXES: Readonly<Record<Algorithm, string>> = {
  'sliding-window': '',
  'fixed-window': ':count',
  'token-bucket': ':tokens',
  'leaky-bucket': ':queue',
};

export interface LimitRule {
  readonly max: number;
  readonly perMs: number;
  readonly algorithm: Algorithm;
  /** The largest amount allowed at once: `max`, or a token bucket's capacity. */
  readonly burst: number;
  /** How long all requests are rejected once the limit is exceeded; 0: no lockout. */
  readonly lockoutMs: number;
  /**
   * The policy for an outage. With `share`, this node applies the limit divided by the number of
   * nodes. The field keeps its released name, because mail nodes of all versions compare it.
   */
  readonly whenStoreIsAway: 'share' | 'open' | 'closed';
}

/** A node cannot know the lockouts that other nodes have seen, so a limit with one fails closed. */
export function defaultPolicy(lockoutMs: number): LimitRule['whenStoreIsAway'] {
  return lockoutMs > 0 ? 'closed' : 'share';
}

export interface LimitUnit {
  /** The counter. */
  readonly key: string;
  /** Names the event in a sliding window, which counts each name once. */
  readonly member: string;
}

/** An event's charge to one limit. */
export interface LimitCharge extends LimitUnit {
  readonly limit: LimitRule;
}

/** The time after which all of a counter's usage has expired. `now` is by the store's clock. */
export function lifetimeOf(
  { algorithm, perMs, max }: LimitRule,
  used: number,
  now: number,
): number {
  if (algorithm === 'sliding-window') return perMs;
  if (algorithm === 'fixed-window') return perMs - (now % perMs);
  return (used * perMs) / max;
}

/** The turns that are left in a leaky bucket with this queue, and the time until there are more. */
export function turnsLeft(
  { max }: LimitRule,
  intervalMs: number,
  queuedMs: number,
): { remaining: number; resetMs: number } {
  const turns = Math.max(0, Math.floor((PAUSE_MAX_MS - queuedMs) / intervalMs) + 1);
  const nextTurnMs = queuedMs + turns * intervalMs - PAUSE_MAX_MS;
  return { remaining: Math.min(max, turns), resetMs: Math.min(nextTurnMs, queuedMs) };
}
