// Cluster-wide rate limits. Each event, such as a connection or a recipient, is charged atomically
// to all matching limits, or to none if one rejects it. During a store outage, each limit follows
// its `on_store_error` policy.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { pause, settledWithin } from '../../platform/deadline.js';
import type { SmtpReply } from '../smtp-reply.js';
import {
  ChargeBatcher,
  DEADLINE_PASSED,
  type LimitCharge,
  type LimitDecision,
} from './charge-batcher.js';
import { CounterMigration } from './counter-migration.js';
import { Leases } from './leases.js';
import { type Counted, LEASE_MS, type Limit } from './limit.js';
import { LocalLimiter } from './local-limiter.js';
import type { OverrideCache } from './override-cache.js';
import { exceedsCapacity, limitReachedReply, limitUnavailable } from './refusal.js';
import { refundUnits, returnUnits } from './scripts.js';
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
export type Charge = LimitCharge & { readonly takenAt: number };

export interface Receipt extends Taken {
  /** Empty if the event was refused, or decided without the store. */
  readonly charges: readonly Charge[];
  /** True if an event with the same idempotency key was already counted. */
  readonly isRepeat: boolean;
}

type MessageOutcome = 'sent' | 'abandoned';

export interface LimitsOptions {
  readonly limits: readonly Limit[];
  readonly overrides?: OverrideCache;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  /** The current key prefix, which changes when the store becomes sharded. */
  readonly prefix: () => string;
  /** The key prefix on an unsharded store. */
  readonly ratePrefix: string;
  /** Prefix that makes this process's counter entries unique across nodes and restarts. */
  readonly owner: string;
  readonly commandTimeoutMs: number;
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
  /** Time limit before falling back to a local decision. Default: when the command fails. */
  readonly withinMs?: number;
}

const EMPTY_RECEIPT: Receipt = {
  refusal: null,
  pauseMs: 0,
  giveBack: () => undefined,
  charges: [],
  isRepeat: false,
};
/** How long a message's outcome is stored. An SMTP transaction is far shorter. */
const OUTCOME_TTL_MS = 86_400_000;
/** Longer than a client takes from its first recipient to the end of its data. */
const COUNTED_TTL_MS = 1_800_000;
/** Minimum interval between log lines about the same client, user or domain. */
const LOG_EVERY_MS = 60_000;
/** How long a refund is retried. After that, the units are left to expire. */
const REFUND_RETRY_MS = 60_000;
/** Tolerated clock skew between store nodes. */
const CLOCK_SKEW_MS = 500;

/** Splits charges of `amount` into charges of 1, named as in a sliding window. */
export function singleUnits<T extends LimitCharge>(charges: readonly T[], amount: number): T[] {
  return charges.flatMap((charge) =>
    Array.from({ length: amount }, (_, at) =>
      at === 0 ? charge : { ...charge, member: `${charge.member}#${at + 1}` },
    ),
  );
}

export class RateLimits {
  #options: LimitsOptions;
  readonly #leases: Leases;
  readonly #batcher: ChargeBatcher;
  readonly #counterMigration: CounterMigration;
  readonly #localLimiter = new LocalLimiter();
  readonly #logLimiter = new LocalLimiter();
  #sequence = 0;
  #isDecidingLocally = false;
  /** Locally rejected units that await a refund. A repeated request cancels the refund. */
  readonly #pendingRefunds = new Set<string>();

  constructor(options: LimitsOptions) {
    this.#options = options;
    this.#leases = new Leases(options.store, options.clock, options.log, LEASE_MS);
    this.#batcher = new ChargeBatcher(options.store, options.clock);
    this.#counterMigration = new CounterMigration(options.store, options.clock, options.log);
  }

  /** Replaces the limits. Existing counters are kept. */
  use(limits: readonly Limit[]): void {
    this.#options = { ...this.#options, limits };
  }

  /** Call it before the first event, so that the overrides apply to it. Never rejects. */
  async loadOverrides(): Promise<void> {
    await this.#options.overrides?.refresh();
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
    if (units.length === 0) return EMPTY_RECEIPT;
    if (this.#options.store.spreadAt !== null) await this.#migrateCounters(units);
    const tooSmall = units.find(({ limit }) => amount > limit.burst);
    if (tooSmall !== undefined) {
      return this.#refuse(tooSmall, exceedsCapacity(tooSmall.limit, tooSmall.subject));
    }
    const { store, clock, commandTimeoutMs } = this.#options;
    // Do not wait for a store that has been down for a while.
    if (store.downForMs > commandTimeoutMs) {
      return this.#attachLeases(this.#decideLocally(units, amount, 'it is not connected'), units);
    }
    for (const { member } of units) this.#pendingRefunds.delete(member);
    const { withinMs } = options;
    const deadline = clock.monotonic() + (withinMs ?? Number.POSITIVE_INFINITY);
    const isStrict = withinMs !== undefined;
    const asked = this.#batcher.take(units, amount, withinMs ?? commandTimeoutMs, isStrict);
    const isLate = isStrict && !(await settledWithin(clock, asked, withinMs));
    const answer = isLate ? DEADLINE_PASSED : await asked;
    if (typeof answer !== 'string')
      return this.#attachLeases(this.#toReceipt(answer, units), units);
    // The store became sharded and rejected the script, so retry with the new keys.
    if (this.#currentKey(units[0]!.key) !== units[0]!.key) {
      return this.take(of, caller, amount, options);
    }
    const taken = this.#decideLocally(units, amount, answer);
    if (taken.refusal !== null && isStrict) void this.#refundRejected(units, amount, deadline);
    return this.#attachLeases(taken, units);
  }

  /**
   * Records the outcome of a message and refunds `charges`, each of amount 1, unless the message
   * is already settled. Resolves with the recorded outcome, or null if the store is too slow.
   */
  async settle(
    id: string,
    outcome: MessageOutcome,
    charges: readonly Charge[],
    withinMs: number,
    ttlMs = OUTCOME_TTL_MS,
  ): Promise<MessageOutcome | null> {
    const { store, prefix, clock, log, limits, commandTimeoutMs } = this.#options;
    if (limits.length === 0 || store.downForMs > commandTimeoutMs) return null;
    // The underscore prevents a collision with the name of a configured limit.
    const keys = [`${prefix()}_settled:${id}`, ...charges.map(({ key }) => this.#currentKey(key))];
    const units = charges.flatMap(({ member, limit, takenAt }) => [
      member,
      limit.algorithm,
      limit.max,
      Math.ceil(limit.perMs),
      takenAt,
    ]);
    const recorded = store
      .script(refundUnits, keys, [outcome, ttlMs, ...units], REFUND_RETRY_MS)
      .then(
        (reply) => reply as MessageOutcome,
        (error: unknown) => {
          log.debug('Rate limit adjustment failed; the message counts as sent', {
            reason: reasonOf(error),
          });
          return null;
        },
      );
    return (await settledWithin(clock, recorded, Math.max(0, withinMs))) ? recorded : null;
  }

  /** True if any limit counts these events of the caller. */
  appliesTo(of: Counted, caller: Caller): boolean {
    const { limits, prefix, overrides } = this.#options;
    return applicableLimits(limits, prefix(), [of], caller, overrides).length > 0;
  }

  /** Tells other processes that the recipients of a message are counted. Never rejects. */
  async markCounted(id: string, withinMs: number): Promise<void> {
    await this.#askAboutMark(withinMs, 'set', id, 1, 'PX', COUNTED_TTL_MS);
  }

  /** True after markCounted() in any process. False if the store is too slow. */
  async isCounted(id: string, withinMs: number): Promise<boolean> {
    return (await this.#askAboutMark(withinMs, 'exists', id)) === 1;
  }

  async #askAboutMark(
    withinMs: number,
    command: string,
    id: string,
    ...args: (string | number)[]
  ): Promise<unknown> {
    const { store, prefix, clock } = this.#options;
    if (!store.up) return null;
    const reply = store.command(command, `${prefix()}_counted:${id}`, ...args).catch(() => null);
    return (await settledWithin(clock, reply, Math.max(0, withinMs))) ? reply : null;
  }

  /**
   * Allows one request per `perMs` for `subject`, independently of the configured limits. Rejects
   * if the store is unavailable.
   */
  async takeOnce(subject: string, perMs: number): Promise<boolean> {
    const { prefix, owner, commandTimeoutMs } = this.#options;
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
    const answer = await this.#batcher.take([unit], 1, commandTimeoutMs, false);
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
  takeOver(of: readonly Counted[], caller: Caller): Taken {
    return this.#attachLeases(EMPTY_RECEIPT, this.#unitsOf(of, caller));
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

  #attachLeases(taken: Receipt, units: readonly LimitCharge[]): Receipt {
    if (taken.refusal !== null) return taken;
    const open = units.filter(({ limit }) => limit.of === 'open-connections');
    for (const unit of open) this.#leases.hold(unit);
    return { ...taken, giveBack: () => this.#releaseUnits(units) };
  }

  #toReceipt(answer: LimitDecision, units: readonly LimitCharge[]): Receipt {
    const { exceeded, retryMs, pauseMs, foreign, isRepeat, time } = answer;
    const { log } = this.#options;
    if (foreign !== '') log.warn('Deleted foreign data from a rate limit key', { key: foreign });
    if (this.#isDecidingLocally) log.info('Store available; shared rate limits resumed');
    this.#isDecidingLocally = false;
    if (exceeded === undefined) {
      const charges = units.map((unit) => ({ ...unit, takenAt: time }));
      return { ...EMPTY_RECEIPT, pauseMs, charges, isRepeat };
    }
    return this.#refuse(exceeded, this.#limitReply(exceeded.limit, exceeded.subject, retryMs));
  }

  #decideLocally(uses: readonly LimitCharge[], amount: number, reason: string): Receipt {
    const { clock, nodeCount, onLocalFallback, log } = this.#options;
    const nodes = Math.max(1, nodeCount());
    onLocalFallback();
    if (!this.#isDecidingLocally) {
      log.warn('Store unavailable; rate limits fall back to on_store_error', { reason, nodes });
    }
    this.#isDecidingLocally = true;
    for (const use of uses) {
      const { limit, key, subject } = use;
      if (limit.whenStoreIsAway === 'open') continue;
      if (limit.whenStoreIsAway === 'closed') return this.#refuse(use, limitUnavailable(limit));
      const max = Math.max(1, Math.floor(limit.max / nodes));
      const isOpen = limit.of === 'open-connections';
      if (isOpen && this.#leases.count(key) < max) continue;
      const share = { max, windowMs: limit.perMs };
      const wait = isOpen
        ? 0
        : this.#localLimiter.take(key, share, clock.monotonic(), Math.min(amount, max), use.member);
      if (isOpen || wait > 0) return this.#refuse(use, this.#limitReply(limit, subject, wait));
    }
    return EMPTY_RECEIPT;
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

  #releaseUnits(units: readonly LimitCharge[]): void {
    const { store, log } = this.#options;
    for (const { limit, key: taken, member } of units) {
      if (limit.of !== 'open-connections' && limit.of !== 'failed-logins') continue;
      const key = this.#currentKey(taken);
      this.#leases.release({ key, member });
      this.#localLimiter.release(taken, member);
      if (!store.up) continue;
      store
        .run('zrem', (client) => client.zrem(key, member))
        // On failure the entry simply expires.
        .catch((error: unknown) =>
          log.debug('Failed to remove a rate limit entry', { reason: reasonOf(error) }),
        );
    }
  }

  /**
   * Refunds a locally rejected event, which the store may have counted without replying in time.
   * Waits for the request's deadline first, since the request may still be in flight.
   */
  async #refundRejected(
    units: readonly LimitCharge[],
    amount: number,
    deadline: number,
  ): Promise<void> {
    const { clock } = this.#options;
    for (const { member } of units) this.#pendingRefunds.add(member);
    await pause(clock, Math.max(0, deadline - clock.monotonic()) + CLOCK_SKEW_MS);
    const windows = units.filter(
      ({ limit, member }) =>
        limit.algorithm === 'sliding-window' && this.#pendingRefunds.has(member),
    );
    for (const { member } of units) this.#pendingRefunds.delete(member);
    if (windows.length === 0) return;
    const entries = singleUnits(windows, amount);
    const keys = entries.map(({ key }) => key);
    const members = entries.map(({ member }) => member);
    try {
      await this.#options.store.script(returnUnits, keys, members, REFUND_RETRY_MS);
    } catch (error) {
      this.#options.log.debug('Failed to release rate limit entries', { reason: reasonOf(error) });
    }
  }
}
