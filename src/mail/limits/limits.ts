// The rate limits of a mail program, on the limiter in client/limits. Each event, such as a
// connection or a recipient, is charged atomically to all matching limits, or to none if one
// rejects it. While the store is down, each limit follows its `on_store_error` policy.

import { reasonOf } from '../../base/errors.js';
import { hasErrorCode } from '../../base/protocol/error-replies.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { LimitDecision } from '../../client/limits/charge-batcher.js';
import { changingCounters } from '../../client/limits/counter-versions.js';
import { type Admitted, type ChargeOf, chargesIn, Limiter } from '../../client/limits/limiter.js';
import type { LimitUnit } from '../../client/limits/rule.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { limitStepPrefix } from '../keys.js';
import type { SmtpReply } from '../smtp-reply.js';
import { LogLimiter } from '../telemetry/log-limiter.js';
import { CounterMigration } from './counter-migration.js';
import { isDefaultConnectionLimit } from './default-limit.js';
import { Leases } from './leases.js';
import { type Counted, LEASE_MS, type Limit } from './limit.js';
import type { OverrideCache } from './override-cache.js';
import { exceedsCapacity, limitReachedReply, limitUnavailable } from './refusal.js';
import { type ApplicableLimit, applicableLimits, type Caller } from './uses.js';

/** An event's use of one limit. */
type EventUnit = ApplicableLimit & LimitUnit;

/** The result of charging an event to the rate limits. */
export interface Taken {
  /** The SMTP rejection if a limit is exceeded, in which case nothing was charged; else null. */
  readonly refusal: SmtpReply | null;
  /** How long to delay the reply to the client, as required by a leaky bucket. */
  readonly pauseMs: number;
  /** Releases the charge. Call it when a connection closes or a login succeeds. */
  readonly giveBack: () => void;
}

export type Charge = ChargeOf<EventUnit>;

export interface Receipt extends Taken {
  /** Empty if the event was refused, or decided without the store. */
  readonly charges: readonly Charge[];
  /** True if an event with the same idempotency key was already counted. */
  readonly isRepeat: boolean;
  /** Returns the event's charges to all limits, once. Never rejects. */
  readonly refund: (withinMs?: number) => Promise<void>;
  /** Releases the charge to the default connection limit. */
  readonly waiveDefault: () => void;
  /** How many more events fit, apart from one for each other node. 0 if that is unknown. */
  readonly spare: () => number;
}

type MessageOutcome = 'sent' | 'abandoned';

export interface LimitsOptions {
  readonly limits: readonly Limit[];
  readonly overrides?: OverrideCache;
  readonly calls: CallPolicy;
  readonly clock: Clock;
  readonly log: Logger;
  /** The current key prefix, which changes when the store becomes sharded. */
  readonly prefix: () => string;
  /** The key prefix on an unsharded store. */
  readonly ratePrefix: string;
  readonly namespace: string;
  /** Prefix that makes this process's counter entries unique across nodes and restarts. */
  readonly owner: string;
  readonly nodeCount: () => number;
  readonly onReached: (limit: string) => void;
  /** Called for each decision made locally during a store outage. */
  readonly onLocalFallback: () => void;
  /** Overrides the rejection that clients receive. */
  readonly reached?: typeof limitReachedReply;
  /** Default: refusals are logged, once a minute for each client, user or domain. */
  readonly logsRefusals?: boolean;
}

export interface TakeOptions {
  /** Returns an idempotency key. A sliding window counts each key once, across all nodes. */
  readonly nameOf?: (of: Counted) => string;
  /** True if no other node can have counted these keys, so that a cached refusal applies. */
  readonly isNew?: boolean;
  /** Time limit before falling back to a local decision. Default: the deadline of the store. */
  readonly withinMs?: number;
  /** The id of a message, for which isCounted() is true once the store has charged the event. */
  readonly marks?: string;
}

const EMPTY_RECEIPT: Receipt = {
  refusal: null,
  pauseMs: 0,
  giveBack: () => undefined,
  charges: [],
  isRepeat: false,
  refund: () => Promise.resolve(),
  waiveDefault: () => undefined,
  spare: () => 0,
};
const UNLIMITED: Receipt = { ...EMPTY_RECEIPT, spare: () => Number.POSITIVE_INFINITY };
/** How long a message's outcome is stored. An SMTP transaction is far shorter. */
const OUTCOME_TTL_MS = 86_400_000;
/** Minimum interval between log lines about the same client, user or domain. */
const LOG_EVERY_MS = 60_000;
/** A denial is reported for this long, since it may concern a limit that few events have. */
const DENIAL_SHOWN_MS = 600_000;

/** The beginning of RateLimits.problem. */
export const LIMITS_DENIED = "rate limits are not shared, because the store user's ACL denies them";
export const LIMITS_DENIED_ADVICE =
  'Allow the user the keys in docs/deploy/security.md; ACL LOG shows what was denied. ' +
  'This finding ends with the next allowed check of those limits, or after ten minutes.';

function isReleasable({ limit }: EventUnit): boolean {
  return limit.of === 'open-connections' || limit.of === 'failed-logins';
}

function isWaivable({ limit }: EventUnit): boolean {
  return isDefaultConnectionLimit(limit);
}

/** How many more units the fullest limit allows. 0 if its counter was not read. */
function roomAfter({ units, usage }: LimitDecision): number {
  const rooms = units.map(({ limit }, at) => limit.burst - (usage[at]?.used ?? limit.burst));
  return Math.min(...rooms);
}

export class RateLimits {
  #options: LimitsOptions;
  readonly #leases: Leases;
  readonly #limiter: Limiter<EventUnit>;
  readonly #counterMigration: CounterMigration;
  readonly #logLimiter = new LogLimiter();
  #isDecidingLocally = false;
  /** The last NOPERM reply, and the limits that have not been checked successfully since. */
  #denial = { reason: '', at: 0, limits: new Set<string>() };

  constructor(options: LimitsOptions) {
    this.#options = options;
    const { calls, clock, log, prefix, owner } = options;
    this.#limiter = new Limiter({
      calls,
      stepPrefix: () => limitStepPrefix(options.namespace, prefix(), calls.store.isCluster),
      clock,
      owner,
      prefix,
      nodeCount: options.nodeCount,
      hasExactTimes: false,
      currentKey: this.#currentKey,
      hasLocalRoom: ({ limit, key }, nodes) =>
        limit.of === 'open-connections'
          ? this.#leases.count(key) < Math.max(1, Math.floor(limit.max / nodes))
          : undefined,
      onRefundFailed: (reason) =>
        log.debug('Rate limit adjustment failed; the message counts as sent', { reason }),
    });
    this.#leases = new Leases(this.#limiter.steps, (unit) => this.#removeEntry(unit), clock, log);
    this.#counterMigration = new CounterMigration(calls, clock, log);
  }

  /** What an operator must fix; empty if nothing. */
  get problem(): string {
    const { reason, at, limits } = this.#denial;
    const isCurrent = limits.size > 0 && this.#options.clock.monotonic() < at + DENIAL_SHOWN_MS;
    return isCurrent ? `${LIMITS_DENIED}: ${reason}` : '';
  }

  /** Replaces the limits. Existing counters are kept. */
  use(limits: readonly Limit[]): void {
    this.#options = { ...this.#options, limits };
  }

  /** Call it before the first event, so that the overrides apply to it. Never rejects. */
  async loadOverrides(): Promise<void> {
    await this.#options.overrides?.refresh();
  }

  /** Undoes stop(). */
  resume(): void {
    this.#options.overrides?.start();
    this.#leases.start();
  }

  stop(): void {
    this.#options.overrides?.stop();
    this.#leases.stop();
  }

  /** Charges `amount` to every limit that counts one of the events in `of`. Never rejects. */
  async take(
    of: readonly Counted[],
    caller: Caller,
    amount = 1,
    options: TakeOptions = {},
  ): Promise<Receipt> {
    const units = this.#unitsOf(of, caller, options.nameOf);
    if (units.length === 0) return UNLIMITED;
    const { calls, clock } = this.#options;
    const deadline = clock.monotonic() + (options.withinMs ?? Number.POSITIVE_INFINITY);
    if (calls.store.spreadAt !== null) {
      await this.#limiter.waitFor(this.#migrateCounters(units), options.withinMs);
    }
    const tooSmall = units.find(({ limit }) => amount > limit.burst);
    if (tooSmall !== undefined) {
      return this.#refuse(tooSmall, exceedsCapacity(tooSmall.limit, tooSmall.subject));
    }
    const marker = options.marks === undefined ? '' : this.#markerKey(options.marks);
    const isNamed = options.nameOf !== undefined;
    const request = { units, amount, marker, isNamed, mayBeCounted: isNamed && !options.isNew };
    const check = await this.#limiter.ask(request, deadline - clock.monotonic());
    // The store became sharded and rejected the script, so retry with the new keys.
    if (typeof check.answer === 'string' && this.#currentKey(units[0]!.key) !== units[0]!.key) {
      return this.take(of, caller, amount, options);
    }
    const verdict = this.#limiter.decide(check);
    const { decision } = verdict;
    if (typeof decision === 'string') this.#noteFallback(units, decision);
    else if (!decision.isCached) this.#noteDecision(decision);
    if (!verdict.isAdmitted) {
      const { unit, retryMs } = verdict;
      const reached = this.#options.reached ?? limitReachedReply;
      const { limit, subject } = unit;
      return this.#refuse(
        unit,
        retryMs === null ? limitUnavailable(limit) : reached(limit, subject, retryMs),
      );
    }
    const receipt = this.#admit(units, verdict);
    const { pauseMs = 0 } = verdict;
    if (typeof decision === 'string') return { ...receipt, pauseMs };
    const { isRepeat } = decision;
    const spare = (): number => roomAfter(decision) - Math.max(0, this.#options.nodeCount() - 1);
    return { ...receipt, pauseMs, charges: chargesIn(decision, check.request), isRepeat, spare };
  }

  /**
   * Records the outcome of a message and refunds `charges`, unless the message is already settled.
   * Resolves with the recorded outcome, or null if the store is too slow.
   */
  async settle(
    id: string,
    outcome: MessageOutcome,
    charges: readonly Charge[],
    withinMs: number,
  ): Promise<MessageOutcome | null> {
    if (this.#options.limits.length === 0) return null;
    const settled = this.#limiter.settle(id, outcome, charges, OUTCOME_TTL_MS);
    return (await this.#limiter.waitFor(settled, withinMs)) as MessageOutcome | null;
  }

  /** True if any limit counts these events of the caller. */
  appliesTo(of: Counted, caller: Caller): boolean {
    const { limits, prefix, overrides } = this.#options;
    return applicableLimits(limits, prefix(), [of], caller, overrides).length > 0;
  }

  /** True if any process has charged an event that marks this message. False without an answer. */
  async isCounted(id: string, withinMs: number): Promise<boolean> {
    const reply = this.#options.calls.waiting.command('exists', this.#markerKey(id));
    const count = await this.#limiter.waitFor(
      reply.catch(() => null),
      withinMs,
    );
    return count === 1;
  }

  #markerKey(id: string): string {
    return `${this.#options.prefix()}_counted:${id}`;
  }

  /**
   * Allows one request per `perMs` for `subject`, independently of the configured limits. Rejects
   * if the store is unavailable.
   */
  async takeOnce(subject: string, perMs: number): Promise<boolean> {
    const { prefix } = this.#options;
    const limit: Limit = {
      name: '_test',
      of: 'connections',
      by: 'cluster',
      max: 1,
      perMs,
      algorithm: 'sliding-window',
      burst: 1,
      lockoutMs: 0,
      ipv6Prefix: 64,
      whenStoreIsAway: 'closed',
    };
    const key = `${prefix()}${limit.name}:${subject}`;
    const unit = { limit, subject, key, member: this.#limiter.nextMember() };
    const answer = await this.#limiter.askStore({ units: [unit], amount: 1 });
    if (typeof answer === 'string') throw new Error(answer);
    return answer.exceeded === undefined;
  }

  async #migrateCounters(units: readonly EventUnit[]): Promise<void> {
    const { prefix, ratePrefix } = this.#options;
    this.#leases.rename(this.#currentKey);
    await this.#counterMigration.carry(
      units.flatMap(({ key, limit }) => {
        const before = ratePrefix + key.slice(prefix().length);
        const lockout = { key: `${key}:lockout`, before: `${before}:lockout`, ms: limit.lockoutMs };
        return [{ key, before, ms: 2 * limit.perMs }, lockout];
      }),
    );
  }

  /** Translates a key that may date from before the store became sharded. */
  readonly #currentKey = (key: string): string => {
    const { prefix, ratePrefix } = this.#options;
    const begin = prefix();
    return key.startsWith(begin) ? key : begin + key.slice(ratePrefix.length);
  };

  /** Adopts a connection that another node has admitted, without checking the limits again. */
  takeOver(of: readonly Counted[], caller: Caller, { nameOf }: TakeOptions = {}): Receipt {
    const units = this.#unitsOf(of, caller, nameOf);
    const receipt = this.#admit(units, this.#limiter.admitUncharged(units));
    void this.#leases.renew(units);
    return receipt;
  }

  #unitsOf(of: readonly Counted[], caller: Caller, nameOf?: TakeOptions['nameOf']): EventUnit[] {
    const { limits, prefix, overrides } = this.#options;
    const own = this.#limiter.nextMember();
    const units = applicableLimits(limits, prefix(), of, caller, overrides).map((use) => ({
      ...use,
      member: nameOf?.(use.limit.of) ?? own,
    }));
    // Sliding windows detect duplicates, so the script must check them first.
    const isWindow = ({ limit }: ApplicableLimit): boolean => limit.algorithm === 'sliding-window';
    return [...units.filter(isWindow), ...units.filter((unit) => !isWindow(unit))];
  }

  #admit(units: readonly EventUnit[], admitted: Admitted<EventUnit>): Receipt {
    for (const unit of units) if (unit.limit.of === 'open-connections') this.#leases.hold(unit);
    return {
      ...EMPTY_RECEIPT,
      giveBack: () => void this.#release(units, admitted, isReleasable),
      waiveDefault: () => void this.#release(units, admitted, isWaivable),
      refund: admitted.refund,
    };
  }

  #noteDecision({ units, foreign }: LimitDecision<EventUnit>): void {
    const { log } = this.#options;
    if (foreign !== '') log.warn('Deleted foreign data from a rate limit key', { key: foreign });
    if (this.#isDecidingLocally) log.info('Store available; shared rate limits resumed');
    this.#isDecidingLocally = false;
    for (const { limit } of units) this.#denial.limits.delete(limit.name);
  }

  #noteFallback(units: readonly EventUnit[], reason: string): void {
    const { nodeCount, onLocalFallback, log } = this.#options;
    onLocalFallback();
    if (hasErrorCode(reason, 'NOPERM')) this.#noteDenial(units, reason);
    else if (!this.#isDecidingLocally) {
      const nodes = Math.max(1, nodeCount());
      log.warn('Store unavailable; rate limits fall back to on_store_error', { reason, nodes });
      this.#isDecidingLocally = true;
    }
  }

  #noteDenial(units: readonly EventUnit[], reason: string): void {
    const { clock, log } = this.#options;
    const at = clock.monotonic();
    const names = units.map(({ limit }) => limit.name);
    this.#denial = { reason, at, limits: new Set([...this.#denial.limits, ...names]) };
    if (this.#logLimiter.take('NOPERM', { max: 1, windowMs: LOG_EVERY_MS }, at) === 0)
      log.error("The store user's ACL denies rate limits; they follow on_store_error", { reason });
  }

  #refuse({ limit, key, subject }: ApplicableLimit, refusal: SmtpReply): Receipt {
    const { onReached, log, clock, logsRefusals = true } = this.#options;
    onReached(limit.name);
    if (
      logsRefusals &&
      this.#logLimiter.take(key, { max: 1, windowMs: LOG_EVERY_MS }, clock.monotonic()) === 0
    ) {
      log.info('Limit reached', { limit: limit.name, by: subject, reply: refusal.message });
    }
    return { ...EMPTY_RECEIPT, refusal };
  }

  async #release(
    all: readonly EventUnit[],
    admitted: Admitted<EventUnit>,
    isReleased: (unit: EventUnit) => boolean,
  ): Promise<void> {
    const units = all.filter(isReleased);
    for (const { key, member } of units) {
      this.#leases.release({ key: this.#currentKey(key), member });
    }
    await admitted.forget(isReleased);
    for (const unit of units) this.#removeEntry(unit, unit.limit.perMs);
  }

  /** After `expiresInMs` the entry no longer counts anyway. */
  #removeEntry({ key, member }: LimitUnit, expiresInMs = LEASE_MS): void {
    const { calls, log } = this.#options;
    const counter = this.#currentKey(key);
    const removed = calls.owedFor(expiresInMs).command('zrem', counter, member);
    changingCounters([{ key: counter }], removed).catch((error: unknown) =>
      log.debug('Failed to remove a rate limit entry', { reason: reasonOf(error) }),
    );
  }
}
