// The options of a RateLimiter, and their validation.

import { OperationalError } from '../../base/errors.js';
import {
  aFunction,
  aString,
  checkOptions,
  type OptionKinds,
  oneOf,
  wholeFrom,
} from '../../base/library/options.js';
import { TIMES } from '../calls/times.js';
import {
  ALGORITHMS,
  type Algorithm,
  COUNTER_SUFFIXES,
  defaultPolicy,
  type LimitRule,
} from './rule.js';

/** `max` calls per `perMs`, for each key. */
export interface RateLimit {
  readonly max: number;
  readonly perMs: number;
  /** Default: sliding-window */
  readonly algorithm?: Algorithm | undefined;
  /** The capacity of a token bucket. Default: `max` */
  readonly burst?: number | undefined;
  /** How long a key is refused once it has exceeded the limit. Default: no lockout */
  readonly lockoutMs?: number | undefined;
  /** Names this limit's key, if the limits have different ones: `take({ user, address })`. */
  readonly by?: string | undefined;
}

interface SharedLimiterOptions {
  /**
   * While the store is unavailable, allow every call (`open`), refuse it (`closed`), or let each
   * process allow an equal `share` of what was left. Default: closed for a limit with a lockout,
   * and otherwise share
   */
  readonly onStoreError?: LimitRule['whenStoreIsAway'] | undefined;
  /**
   * How long a call waits for the store before `onStoreError` decides. With a shorter time than
   * the default, a failover can make the limits inexact. Default: 8,000
   */
  readonly timeoutMs?: number | undefined;
  /** Default: `helios:` */
  readonly prefix?: string | undefined;
  /** Told of decisions without the store, at most once a minute. Default: a process warning */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** One limit, or `limits` that are charged together or not at all. */
export type RateLimiterOptions = SharedLimiterOptions &
  (RateLimit | { readonly limits: readonly RateLimit[] });

export interface CheckedLimit extends LimitRule {
  readonly by: string | undefined;
  /** Distinguishes the limit's counters from those of the limiter's other limits. */
  readonly id: string;
}

export interface CheckedLimiterOptions {
  readonly limits: readonly CheckedLimit[];
  readonly timeoutMs: number;
  readonly prefix: string;
  readonly onWarning: (message: string) => void;
}

const YEAR_MS = 366 * 86_400_000;
/** Exact in the scripts' replies, which have 14 digits. */
const AMOUNT_MAX = 10 ** 13;
/** A sliding window stores each unit. */
const WINDOW_MAX = 1_000_000;
const LIMITS_MAX = 16;

export const NAME_PATTERN = /^[\w.:/-]{1,100}$/;
export const NAME_EXPECTED = 'up to 100 letters, digits and the characters _ . : / -';

const LIMIT_KINDS: OptionKinds<RateLimit> = {
  max: wholeFrom(1, AMOUNT_MAX),
  perMs: wholeFrom(1, YEAR_MS),
  algorithm: oneOf(...ALGORITHMS),
  burst: wholeFrom(1, AMOUNT_MAX),
  lockoutMs: wholeFrom(0, YEAR_MS),
  by: {
    expected: `a name of ${NAME_EXPECTED}`,
    fits: (value) => typeof value === 'string' && NAME_PATTERN.test(value),
  },
};
type AllOptions = SharedLimiterOptions & RateLimit & { readonly limits: readonly RateLimit[] };
const OPTION_KINDS: OptionKinds<AllOptions> = {
  ...LIMIT_KINDS,
  limits: {
    expected: `an array of 1 to ${LIMITS_MAX} limits`,
    fits: (value) => Array.isArray(value) && value.length >= 1 && value.length <= LIMITS_MAX,
  },
  onStoreError: oneOf('share', 'open', 'closed'),
  timeoutMs: wholeFrom(1, 600_000),
  prefix: aString,
  onWarning: aFunction,
};

/** The names that other rate limiters use. */
const SYNONYMS = {
  points: 'max',
  limit: 'max',
  per: 'perMs',
  duration: 'perMs',
  window: 'perMs',
  windowMs: 'perMs',
  lockout: 'lockoutMs',
  blockDuration: 'lockoutMs',
  timeout: 'timeoutMs',
  keyPrefix: 'prefix',
  keyGenerator: 'key',
  handler: 'onRefused',
};

export function limiterError(message: string): OperationalError {
  return new OperationalError('E_CONFIG', message);
}

export function checkStrictly<T extends object>(
  given: Partial<T>,
  kinds: OptionKinds<T>,
): Partial<T> {
  return checkOptions('E_CONFIG', 'a rate limiter', given, kinds, SYNONYMS);
}

export function checkLimiterOptions(options: RateLimiterOptions): CheckedLimiterOptions {
  const {
    limits: list,
    onStoreError,
    timeoutMs = TIMES.failover,
    prefix = 'helios:',
    onWarning = (message: string) => process.emitWarning(message, 'HeliosWarning'),
    ...single
  } = checkStrictly<AllOptions>(options, OPTION_KINDS);
  const [stray] = Object.keys(single);
  if (list !== undefined && stray !== undefined) {
    throw limiterError(`${stray} is set beside limits; expected it in each of the limits`);
  }
  if (prefix.includes('{}')) throw limiterError('prefix has an empty hash tag; expected no "{}"');
  const limits = (list ?? [single]).map((limit) => checkLimit(limit, onStoreError));
  if (new Set(limits.map(({ by }) => by === undefined)).size > 1) {
    throw limiterError('only some limits have by; expected it in all of them or in none');
  }
  if (new Set(limits.map(({ id }) => id)).size < limits.length) {
    throw limiterError('two limits would share a counter; expected another by, perMs or algorithm');
  }
  return { limits, timeoutMs, prefix, onWarning };
}

function checkLimit(
  given: Partial<RateLimit>,
  policy?: LimitRule['whenStoreIsAway'],
): CheckedLimit {
  const checked = checkStrictly(given, LIMIT_KINDS);
  const { max, perMs, algorithm = 'sliding-window', lockoutMs = 0, by } = checked;
  if (max === undefined || perMs === undefined) {
    const missing = max === undefined ? 'max' : 'perMs';
    throw limiterError(
      `${missing} is missing; expected a limit such as { max: 100, perMs: 60000 }`,
    );
  }
  const { burst = max } = checked;
  if (checked.burst !== undefined && algorithm !== 'token-bucket') {
    throw limiterError('only a token bucket has a burst; expected algorithm: token-bucket');
  }
  if (algorithm === 'sliding-window' && max > WINDOW_MAX) {
    throw limiterError(`a sliding window holds up to ${WINDOW_MAX}; expected another algorithm`);
  }
  if ((burst * perMs) / max > YEAR_MS) {
    throw limiterError('the bucket takes over a year to refill; expected a smaller burst');
  }
  // The state of a window is valid for one period only, and that of a bucket for one rate.
  const rate = algorithm.endsWith('bucket') ? `${max}/${perMs}` : perMs;
  const id = `${by === undefined ? '' : `${by}:`}${rate}${COUNTER_SUFFIXES[algorithm]}`;
  const whenStoreIsAway = policy ?? defaultPolicy(lockoutMs);
  return { max, perMs, algorithm, burst, lockoutMs, whenStoreIsAway, by, id };
}
