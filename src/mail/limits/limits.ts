// Cluster-wide rate limits. Each event, such as a connection or a recipient, is charged atomically
// to all matching limits, or to none if one rejects it. While the store is down, each limit
// follows its `on_store_error` policy, and the counters are corrected afterwards.

import { hasErrorCode } from '../../base/error-replies.js';
import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import type { SmtpReply } from '../smtp-reply.js';
import {
  type ChargeAnswer,
  ChargeBatcher,
  type ChargeRequest,
  type LimitCharge,
  type LimitDecision,
} from './charge-batcher.js';
import { CounterMigration } from './counter-migration.js';
import { isDefaultConnectionLimit } from './default-limit.js';
import { Leases, type LimitUnit } from './leases.js';
import { type Counted, LEASE_MS, type Limit } from './limit.js';
import { LimitSteps } from './limit-steps.js';
import { LocalLimiter } from './local-limiter.js';
import { LocalShares } from './local-shares.js';
import type { OverrideCache } from './override-cache.js';
import { exceedsCapacity, limitReachedReply, limitUnavailable } from './refusal.js';
import { refundUnits } from './scripts.js';
import { type ApplicableLimit, applicableLimits, type Caller } from './uses.js';

/** The result of charging an event to the rate limits. */
export interface Taken {
  /** The SMTP rejection if a limit is exceeded, in which case nothing was charged; else null. */
  readonly refusal: SmtpReply | null;
  /** How long to delay the reply to the client, as required by a leaky bucket. */
  readonly pauseMs: number;
  /** Releases the charge. Call it when a connection closes or a login succeeds. */
  readonly giveBack: () => void;
}

/** A charge to one limit, recorded at `takenAt` by the store's clock. */
export type Charge = LimitCharge & { readonly takenAt: number; readonly amount: number };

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
/** A refund is repeated for the period of its limits, within these bounds. */
const REFUND_MS_MIN = 60_000;
const REFUND_MS_MAX = 3_600_000;
const NO_ANSWER = 'no answer in time';
/** A denial is reported for this long, since it may concern a limit that few events have. */
const DENIAL_SHOWN_MS = 600_000;

/** The beginning of RateLimits.problem. */
export const LIMITS_DENIED = "rate limits are not shared, because the store user's ACL denies them";
export const LIMITS_DENIED_ADVICE =
  'Allow the user the keys in docs/deploy/security.md; ACL LOG shows what was denied. ' +
  'This finding ends with the next allowed check of those limits, or after ten minutes.';

function isReleasable({ limit }: LimitCharge): boolean {
  return limit.of === 'open-connections' || limit.of === 'failed-logins';
}

function isWaivable({ limit }: LimitCharge): boolean {
  return isDefaultConnectionLimit(limit);
}

function chargesIn(answer: ChargeAnswer, amount: number): Charge[] {
  if (typeof answer === 'string' || answer.exceeded !== undefined) return [];
  return answer.units.map((unit) => ({ ...unit, takenAt: answer.time, amount }));
}

/** How many more units the fullest limit allows. 0 if its counter was not read. */
function roomAfter({ units, usage }: LimitDecision): number {
  const rooms = units.map(({ limit }, at) => limit.burst - (usage[at]?.used ?? limit.burst));
  return Math.min(...rooms);
}

function refundMsOf(charges: readonly Charge[]): number {
  const longest = charges.reduce((ms, { limit }) => Math.max(ms, limit.perMs), REFUND_MS_MIN);
  return Math.min(longest, REFUND_MS_MAX);
}

export class RateLimits {
  #options: LimitsOptions;
  readonly #leases: Leases;
  readonly #batcher: ChargeBatcher;
  readonly #counterMigration: CounterMigration;
  readonly #shares: LocalShares;
  readonly #logLimiter = new LocalLimiter();
  #sequence = 0;
  #isDecidingLocally = false;
  /** The last NOPERM reply, and the limits that have not been checked successfully since. */
  #denial = { reason: '', at: 0, limits: new Set<string>() };
  /** Locally rejected units that await a refund. A repeated request cancels the refund. */
  readonly #pendingRefunds = new Set<string>();

  constructor(options: LimitsOptions) {
    this.#options = options;
    const { calls, clock, log, prefix } = options;
    const steps = new LimitSteps(options);
    this.#leases = new Leases(steps, (unit) => this.#removeEntry(unit), clock, log);
    this.#batcher = new ChargeBatcher(steps, () => calls.afterOutage(prefix()), clock);
    this.#shares = new LocalShares(clock);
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
      await this.#waitFor(this.#migrateCounters(units), options.withinMs);
    }
    const tooSmall = units.find(({ limit }) => amount > limit.burst);
    if (tooSmall !== undefined) {
      return this.#refuse(tooSmall, exceedsCapacity(tooSmall.limit, tooSmall.subject));
    }
    for (const { member } of units) this.#pendingRefunds.delete(member);
    const marker = options.marks === undefined ? '' : this.#markerKey(options.marks);
    const request = { units, amount, marker };
    const asked = this.#submit(request);
    const answer = await this.#waitFor(asked, deadline - clock.monotonic());
    if (answer === null) return this.#decideWithoutAnswer(request, asked);
    if (typeof answer !== 'string') return this.#toReceipt(answer, amount);
    // The store became sharded and rejected the script, so retry with the new keys.
    if (this.#currentKey(units[0]!.key) !== units[0]!.key) {
      return this.take(of, caller, amount, options);
    }
    return this.#refuseLocally(request, answer) ?? this.#admit(units, Promise.resolve([]));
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
    return this.#waitFor(this.#settle(id, outcome, charges, OUTCOME_TTL_MS), withinMs);
  }

  async #settle(
    id: string,
    outcome: MessageOutcome,
    charges: readonly Charge[],
    ttlMs: number,
  ): Promise<MessageOutcome | null> {
    const { calls, prefix, log } = this.#options;
    // The underscore prevents a collision with the name of a configured limit.
    const keys = [`${prefix()}_settled:${id}`, ...charges.map(({ key }) => this.#currentKey(key))];
    const units = charges.flatMap(({ member, limit, takenAt, amount }) => [
      member,
      limit.algorithm,
      limit.max,
      Math.ceil(limit.perMs),
      takenAt,
      amount,
    ]);
    for (const { key, amount } of charges) this.#shares.noteRefund(key, amount);
    try {
      const store = calls.owedFor(refundMsOf(charges));
      return (await store.script(refundUnits, keys, [outcome, ttlMs, ...units])) as MessageOutcome;
    } catch (error) {
      const reason = reasonOf(error);
      log.debug('Rate limit adjustment failed; the message counts as sent', { reason });
      return null;
    }
  }

  async #refund(charges: readonly Charge[]): Promise<void> {
    if (charges.length === 0) return;
    const id = `${this.#options.owner}:${++this.#sequence}`;
    await this.#settle(id, 'abandoned', charges, Math.ceil(2 * refundMsOf(charges)));
  }

  /** Null if the client cannot wait any longer. The work then continues in the background. */
  async #waitFor<T>(work: Promise<T>, withinMs?: number): Promise<T | null> {
    const { calls, prefix } = this.#options;
    return (await calls.waitFor(work, prefix(), withinMs)) ? work : null;
  }

  async #submit(request: ChargeRequest): Promise<ChargeAnswer> {
    const answer = await this.#batcher.submit(request);
    if (typeof answer !== 'string') this.#shares.learn(answer);
    return answer;
  }

  /** True if any limit counts these events of the caller. */
  appliesTo(of: Counted, caller: Caller): boolean {
    const { limits, prefix, overrides } = this.#options;
    return applicableLimits(limits, prefix(), [of], caller, overrides).length > 0;
  }

  /** True if any process has charged an event that marks this message. False without an answer. */
  async isCounted(id: string, withinMs: number): Promise<boolean> {
    const reply = this.#options.calls.waiting.command('exists', this.#markerKey(id));
    const count = await this.#waitFor(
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
    const { prefix, owner } = this.#options;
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
    const unit = { limit, subject, key, member: `${owner}:${++this.#sequence}` };
    const request = { units: [unit], amount: 1 };
    const answer = (await this.#waitFor(this.#batcher.submit(request))) ?? NO_ANSWER;
    this.#batcher.withdraw(request);
    if (typeof answer === 'string') throw new Error(answer);
    return answer.exceeded === undefined;
  }

  async #migrateCounters(units: readonly LimitCharge[]): Promise<void> {
    const { prefix, ratePrefix } = this.#options;
    this.#leases.rename(this.#currentKey);
    await this.#counterMigration.carry(
      units.map(({ key, limit }) => {
        return { key, before: ratePrefix + key.slice(prefix().length), ms: 2 * limit.perMs };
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
    const receipt = this.#admit(units, Promise.resolve([]));
    void this.#leases.renew(units);
    return receipt;
  }

  #unitsOf(of: readonly Counted[], caller: Caller, nameOf?: TakeOptions['nameOf']): LimitCharge[] {
    const { limits, prefix, owner, overrides } = this.#options;
    this.#sequence += 1;
    const own = `${owner}:${this.#sequence}`;
    const units = applicableLimits(limits, prefix(), of, caller, overrides).map((use) => ({
      ...use,
      member: nameOf?.(use.limit.of) ?? own,
    }));
    // Sliding windows detect duplicates, so the script must check them first.
    const isWindow = ({ limit }: ApplicableLimit): boolean => limit.algorithm === 'sliding-window';
    return [...units.filter(isWindow), ...units.filter((unit) => !isWindow(unit))];
  }

  /** `charged` resolves with what the store has counted in the end. Releases must follow it. */
  #admit(units: readonly LimitCharge[], charged: Promise<readonly Charge[]>): Receipt {
    for (const unit of units) if (unit.limit.of === 'open-connections') this.#leases.hold(unit);
    let refunded: Promise<void> | undefined;
    return {
      ...EMPTY_RECEIPT,
      giveBack: () => void this.#release(units, charged, isReleasable),
      waiveDefault: () => void this.#release(units, charged, isWaivable),
      refund: async (withinMs) => {
        for (const unit of units) this.#shares.release(unit);
        refunded ??= charged.then((charges) => this.#refund(charges));
        await this.#waitFor(refunded, withinMs);
      },
    };
  }

  #toReceipt(answer: LimitDecision, amount: number): Receipt {
    const { units, exceeded, retryMs, pauseMs, foreign, isRepeat } = answer;
    const { log, nodeCount } = this.#options;
    if (foreign !== '') log.warn('Deleted foreign data from a rate limit key', { key: foreign });
    if (this.#isDecidingLocally) log.info('Store available; shared rate limits resumed');
    this.#isDecidingLocally = false;
    for (const { limit } of units) this.#denial.limits.delete(limit.name);
    if (exceeded !== undefined) {
      return this.#refuse(exceeded, this.#limitReply(exceeded.limit, exceeded.subject, retryMs));
    }
    const charges = chargesIn(answer, amount);
    const spare = (): number => roomAfter(answer) - Math.max(0, nodeCount() - 1);
    return { ...this.#admit(units, Promise.resolve(charges)), pauseMs, charges, isRepeat, spare };
  }

  /** Decides locally. Once the store has answered `asked`, its counters follow that decision. */
  #decideWithoutAnswer(request: ChargeRequest, asked: Promise<ChargeAnswer>): Receipt {
    const { units, amount } = request;
    this.#batcher.withdraw(request);
    const refused = this.#refuseLocally(request, NO_ANSWER);
    if (refused !== null) {
      void this.#refundRejected(request, asked);
      return refused;
    }
    const debt: ChargeRequest = { ...request, admittedAt: this.#options.clock.monotonic() };
    const reduceDebt = (rest: readonly LimitCharge[]): void => {
      debt.units = rest;
      if (rest.length === 0) this.#batcher.withdraw(debt);
    };
    const charged = asked.then(async (answer) => {
      const isSettled = chargesIn(answer, amount).length > 0 || debt.units.length === 0;
      return chargesIn(isSettled ? answer : await this.#submit(debt), amount);
    });
    const { giveBack, waiveDefault, refund } = this.#admit(units, charged);
    return {
      ...EMPTY_RECEIPT,
      giveBack() {
        reduceDebt(debt.units.filter((unit) => !isReleasable(unit)));
        giveBack();
      },
      waiveDefault() {
        reduceDebt(debt.units.filter((unit) => !isWaivable(unit)));
        waiveDefault();
      },
      refund(withinMs) {
        reduceDebt([]);
        return refund(withinMs);
      },
    };
  }

  /** Null if every limit's `on_store_error` policy admits the event. */
  #refuseLocally({ units, amount }: ChargeRequest, reason: string): Receipt | null {
    const { nodeCount, onLocalFallback, log } = this.#options;
    const nodes = Math.max(1, nodeCount());
    onLocalFallback();
    if (hasErrorCode(reason, 'NOPERM')) this.#noteDenial(units, reason);
    else if (!this.#isDecidingLocally) {
      log.warn('Store unavailable; rate limits fall back to on_store_error', { reason, nodes });
      this.#isDecidingLocally = true;
    }
    for (const [at, unit] of units.entries()) {
      const refusal = this.#takeLocally(unit, amount, nodes);
      if (refusal === null) continue;
      for (const taken of units.slice(0, at)) this.#shares.release(taken);
      return this.#refuse(unit, refusal);
    }
    return null;
  }

  #noteDenial(units: readonly LimitCharge[], reason: string): void {
    const { clock, log } = this.#options;
    const at = clock.monotonic();
    const names = units.map(({ limit }) => limit.name);
    this.#denial = { reason, at, limits: new Set([...this.#denial.limits, ...names]) };
    if (this.#logLimiter.take('NOPERM', { max: 1, windowMs: LOG_EVERY_MS }, at) === 0)
      log.error("The store user's ACL denies rate limits; they follow on_store_error", { reason });
  }

  #takeLocally(unit: LimitCharge, amount: number, nodes: number): SmtpReply | null {
    const { limit, key, subject } = unit;
    if (limit.whenStoreIsAway === 'open') return null;
    if (limit.whenStoreIsAway === 'closed') return limitUnavailable(limit);
    if (limit.of === 'open-connections') {
      const hasRoom = this.#leases.count(key) < Math.max(1, Math.floor(limit.max / nodes));
      return hasRoom ? null : this.#limitReply(limit, subject, 0);
    }
    const waitMs = this.#shares.take(unit, amount, nodes);
    return waitMs === 0 ? null : this.#limitReply(limit, subject, waitMs);
  }

  get #limitReply(): typeof limitReachedReply {
    return this.#options.reached ?? limitReachedReply;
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
    all: readonly LimitCharge[],
    charged: Promise<readonly Charge[]>,
    isReleased: (unit: LimitCharge) => boolean,
  ): Promise<void> {
    const units = all.filter(isReleased);
    for (const unit of units) {
      this.#leases.release({ key: this.#currentKey(unit.key), member: unit.member });
      this.#shares.release(unit);
    }
    for (const { key } of (await charged).filter(isReleased)) this.#shares.noteRefund(key, 1);
    for (const unit of units) this.#removeEntry(unit, unit.limit.perMs);
  }

  /** After `expiresInMs` the entry no longer counts anyway. */
  #removeEntry({ key, member }: LimitUnit, expiresInMs = LEASE_MS): void {
    const { calls, log } = this.#options;
    calls
      .owedFor(expiresInMs)
      .command('zrem', this.#currentKey(key), member)
      .catch((error: unknown) =>
        log.debug('Failed to remove a rate limit entry', { reason: reasonOf(error) }),
      );
  }

  /** Refunds a locally rejected event if the store turns out to have counted it. */
  async #refundRejected(request: ChargeRequest, asked: Promise<ChargeAnswer>): Promise<void> {
    for (const { member } of request.units) this.#pendingRefunds.add(member);
    const answer = await asked;
    const isOwed = request.units.every(({ member }) => this.#pendingRefunds.has(member));
    for (const { member } of request.units) this.#pendingRefunds.delete(member);
    if (isOwed && typeof answer !== 'string' && !answer.isRepeat) {
      await this.#refund(chargesIn(answer, request.amount));
    }
  }
}
