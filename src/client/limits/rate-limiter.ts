// The RateLimiter library: rate limits for any application, on the limiter of the mail programs.
//
// All keys of a limiter begin with `<prefix>limits:{<name>}:`, so one script can check them all:
//
//   <limit>:<digest>[:lockout]   a counter and its lockout, for the digest of a caller's key
//   _step:<caller>               the last call of a process, and its reply (limit-steps.ts)
//   _settled:<id>                marks a refund
//   _nodes                       the processes that use the limiter (node-count.ts)
//   _rules                       its limits, for an operator's tools (stored-limiter.ts)

import { reasonOf } from '../../base/errors.js';
import {
  kindOf,
  type OptionKinds,
  requireNoOptions,
  wholeFrom,
} from '../../base/library/options.js';
import { shareClass } from '../../base/library/package-copies.js';
import type { KeyDeclaration } from '../../base/protocol/key-declarations.js';
import { callPathOf } from '../calls/call-path.js';
import { clockOf, entropyOf, type JobStore } from '../jobs/store.js';
import { Limiter } from './limiter.js';
import { NodeCount } from './node-count.js';
import {
  type CheckedLimit,
  type CheckedLimiterOptions,
  checkLimiterOptions,
  checkStrictly,
  limiterError,
  NAME_EXPECTED,
  NAME_PATTERN,
  type RateLimiterOptions,
} from './options.js';
import { type KeyedCharge, type RateLimitResult, refusalOfCost, resultOf } from './result.js';
import { lifetimeOf } from './rule.js';
import { SharedLimiters } from './shared-limiters.js';
import { keyDigest, limiterPrefix, publishRules } from './stored-limiter.js';

/** Any text. If the limits have `by`, an object with a key for each limit that is to apply. */
export type RateLimitKey = string | number | Readonly<Record<string, string | number>>;

export interface CostOptions {
  /** How much of each limit the call uses. Default: 1 */
  readonly cost: number;
}

/** What the limiters of one name share in a process, which may create one for each request. */
interface SharedLimiter {
  readonly limiter: Limiter<KeyedCharge>;
  /** When the next warning may be emitted, in monotonic ms. */
  warnsAt: number;
  /** Until then it may know something that an outage needs, in monotonic ms. */
  keptUntil: number;
  /** When the rules are due to be published again, for each set of rules. */
  readonly publishAt: Map<string, number>;
}

interface StoreLimiters {
  readonly processId: string;
  readonly limiters: SharedLimiters<SharedLimiter>;
}

const COST_KINDS: OptionKinds<CostOptions> = { cost: wholeFrom(0) };
/** A sliding window stores each unit of a cost. */
const WINDOW_COST_MAX = 1_000;
const WARNING_INTERVAL_MS = 60_000;
/** How long a limiter is kept after its counters and lockouts have expired. */
const IDLE_MS = 60_000;
const PUBLISH_INTERVAL_MS = 3_600_000;
const PUBLISH_RETRY_MS = 10_000;

const limitersByStore = new WeakMap<JobStore, StoreLimiters>();

export class RateLimiter {
  static {
    shareClass(RateLimiter, 'RateLimiter');
  }

  readonly name: string;
  readonly #store: JobStore;
  readonly #options: CheckedLimiterOptions;
  readonly #prefix: string;
  /** One rule for all limiters of the prefix. */
  readonly #declarations: readonly KeyDeclaration[];
  /** For a user who may write only this limiter's keys. */
  readonly #ownDeclarations: readonly KeyDeclaration[];
  /** How long a call can affect later ones. */
  readonly #keepMs: number;
  readonly #rulesId: string;
  #shared: SharedLimiter;

  /**
   * All processes that use the same `name` share its counters. A limiter needs no closing.
   *
   * @throws `E_CONFIG` if an argument is invalid.
   * @example
   * const limiter = new RateLimiter(store, 'api', { max: 100, perMs: 60_000 });
   * const { allowed, retryAfterMs } = await limiter.take(apiKey);
   */
  constructor(store: JobStore, name: string, options: RateLimiterOptions) {
    if (typeof store?.openWaiter !== 'function') {
      throw limiterError('expected a store from connectStore(url) or new RedisJobStore(client)');
    }
    if (typeof name !== 'string' || !NAME_PATTERN.test(name)) {
      throw limiterError(
        `expected new RateLimiter(store, name, options), with a name of ${NAME_EXPECTED}`,
      );
    }
    this.name = name;
    this.#store = store;
    this.#options = checkLimiterOptions(options);
    this.#prefix = limiterPrefix(this.#options.prefix, name);
    this.#declarations = [['limits', `${this.#options.prefix}limits:{`]];
    this.#ownDeclarations = [['limits', this.#prefix]];
    const times = this.#options.limits.flatMap((limit) => [
      lifetimeOf(limit, limit.burst, 0),
      limit.lockoutMs,
    ]);
    this.#keepMs = Math.max(...times) + IDLE_MS;
    this.#rulesId = this.#options.limits
      .map(({ id, max, burst, lockoutMs }) => `${id} ${max} ${burst} ${lockoutMs}`)
      .join();
    this.#shared = this.#findShared();
  }

  /**
   * Charges the call to all limits, or to none if one refuses it. A refusal and an unavailable
   * store are results, not errors.
   *
   * @throws `E_CONFIG` if the key or the cost is invalid.
   */
  take(key: RateLimitKey, options?: Partial<CostOptions>): Promise<RateLimitResult> {
    return this.#check('charge', key, options);
  }

  /** Returns what take() would allow now, without charging or starting a lockout. */
  peek(key: RateLimitKey, options?: Partial<CostOptions>): Promise<RateLimitResult> {
    return this.#check('read', key, options);
  }

  /**
   * Clears the key's counters and lockouts. Resolves with false if the store has not confirmed that
   * in time. During an outage, the reset is completed in the background.
   */
  reset(key: RateLimitKey): Promise<boolean>;
  async reset(key: RateLimitKey, options?: unknown): Promise<boolean> {
    requireNoOptions('E_CONFIG', 'reset(key)', options);
    const units = this.#unitsOf(key);
    const { limiter } = this.#shared;
    const reset = limiter.reset(units);
    const answer = await limiter.waitFor(reset, this.#options.timeoutMs);
    if (typeof answer === 'string') this.#warn(`could not reset a key: ${answer}`);
    return answer !== null && typeof answer !== 'string';
  }

  async #check(
    wanted: 'charge' | 'read',
    key: RateLimitKey,
    options: Partial<CostOptions> | undefined,
  ): Promise<RateLimitResult> {
    const { cost = 1 } = options === undefined ? {} : checkStrictly(options, COST_KINDS);
    const units = this.#unitsOf(key);
    const tooSmall = units.find(({ limit }) => !this.#canFit(limit, cost));
    if (tooSmall !== undefined) return refusalOfCost(await this.#ask('read', [tooSmall], 0));
    return this.#ask(cost === 0 ? 'read' : wanted, units, cost);
  }

  #canFit({ algorithm, burst }: CheckedLimit, cost: number): boolean {
    if (cost > burst) return false;
    if (algorithm !== 'sliding-window' || cost <= WINDOW_COST_MAX) return true;
    this.#warn(`refuses costs over ${WINDOW_COST_MAX}, because it has a sliding window`);
    return false;
  }

  async #ask(
    action: 'charge' | 'read',
    units: readonly KeyedCharge[],
    amount: number,
  ): Promise<RateLimitResult> {
    const { limiter } = this.#shared;
    const { timeoutMs } = this.#options;
    if (action === 'charge') {
      this.#store.declareKeys?.(this.#declarations, this.#ownDeclarations);
      this.#publishRules();
    }
    const check = await limiter.ask({ action, units, amount }, timeoutMs);
    const verdict = limiter.decide(check);
    if (typeof verdict.decision === 'string') {
      const policy = (verdict.isAdmitted ? units[0]! : verdict.unit).limit.whenStoreIsAway;
      const outage = callPathOf(this.#store).shards.outageOf(this.#prefix);
      const cause = check.answer ?? outage?.error ?? `no answer within ${timeoutMs} ms`;
      this.#warn(`decides without the store (onStoreError: ${policy}): ${reasonOf(cause)}`);
    }
    return resultOf(verdict, units, action === 'charge' ? amount : 0, timeoutMs);
  }

  /** Once an hour while in use, and for long enough to outlast every counter until the next time. */
  #publishRules(): void {
    const { limits, timeoutMs } = this.#options;
    const { publishAt } = this.#shared;
    const id = this.#rulesId;
    const clock = clockOf(this.#store);
    const now = clock.monotonic();
    if (now < (publishAt.get(id) ?? now)) return;
    publishAt.set(id, now + PUBLISH_INTERVAL_MS);
    const ttlMs = Math.ceil(this.#keepMs) + 2 * PUBLISH_INTERVAL_MS;
    const store = callPathOf(this.#store).waitingFor(timeoutMs);
    publishRules(store, this.#prefix, limits, ttlMs).catch(() =>
      publishAt.set(id, clock.monotonic() + PUBLISH_RETRY_MS),
    );
  }

  #unitsOf(key: RateLimitKey): KeyedCharge[] {
    const { limits } = this.#options;
    this.#shared = this.#findShared(this.#shared);
    const member = this.#shared.limiter.nextMember();
    const unitOf = (limit: CheckedLimit, digest: string): KeyedCharge => ({
      limit,
      key: `${this.#prefix}${limit.id}:${digest}`,
      member,
    });
    if (limits[0]!.by === undefined) {
      const digest = digestOf('the key', key);
      return limits.map((limit) => unitOf(limit, digest));
    }
    const given = kindOf(key) === 'an object' ? Object.entries(key) : [];
    const units = given.map(([by, text]) =>
      limits
        .filter((limit) => limit.by === by)
        .map((limit) => unitOf(limit, digestOf(`the key ${by}`, text))),
    );
    if (units.length === 0 || units.some(({ length }) => length === 0)) {
      const names = [...new Set(limits.map(({ by }) => by))].join(', ');
      const found = given.length === 0 ? kindOf(key) : `{ ${Object.keys(key).join(', ')} }`;
      throw limiterError(`the key is ${found}; expected one or more of { ${names} }`);
    }
    return units.flat();
  }

  #findShared(last?: SharedLimiter): SharedLimiter {
    const now = clockOf(this.#store).monotonic();
    const { processId, limiters } = limitersOf(this.#store);
    const known = limiters.get(this.#prefix, now);
    const shared = known ?? last ?? this.#createShared(processId);
    shared.keptUntil = Math.max(shared.keptUntil, now + this.#keepMs);
    if (known === undefined) limiters.add(this.#prefix, shared);
    return shared;
  }

  #createShared(processId: string): SharedLimiter {
    const store = this.#store;
    const prefix = this.#prefix;
    const nodes = new NodeCount(prefix, processId, clockOf(store));
    const limiter = new Limiter<KeyedCharge>({
      calls: callPathOf(store),
      clock: clockOf(store),
      owner: randomId(store),
      processId,
      prefix: () => prefix,
      stepPrefix: () => `${prefix}_step:`,
      nodeCount: () => nodes.count,
      nodes,
      hasExactTimes: true,
      onRefundFailed: (reason) => this.#warn(`could not refund a call: ${reason}`),
    });
    return { limiter, warnsAt: Number.NEGATIVE_INFINITY, keptUntil: 0, publishAt: new Map() };
  }

  #warn(text: string): void {
    const now = clockOf(this.#store).monotonic();
    if (now < this.#shared.warnsAt) return;
    this.#shared.warnsAt = now + WARNING_INTERVAL_MS;
    try {
      this.#options.onWarning(`the rate limiter ${this.name} ${text}`);
    } catch (error) {
      process.emitWarning(`onWarning has thrown: ${reasonOf(error)}`, 'HeliosWarning');
    }
  }
}

function limitersOf(store: JobStore): StoreLimiters {
  return limitersByStore.getOrInsertComputed(store, () => ({
    processId: randomId(store),
    limiters: new SharedLimiters(clockOf(store)),
  }));
}

function randomId(store: JobStore): string {
  return entropyOf(store).bytes(9).toString('base64url');
}

/**
 * A key is other people's text: it may be huge or secret, or resemble a key that the store treats
 * specially (store/machine/replay/). Only its digest is stored.
 */
function digestOf(what: string, key: unknown): string {
  if (typeof key !== 'string' && !Number.isFinite(key)) {
    throw limiterError(`${what} is ${kindOf(key)}; expected a string`);
  }
  return keyDigest(String(key));
}
