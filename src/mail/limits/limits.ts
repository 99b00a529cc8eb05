// The limits that all nodes share. Each event, such as a connection or a recipient, is one atomic
// step in the store for all limits that it counts for. Units of a refused event are not counted.
// While the store does not answer, each limit does what its row says.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { pause, settledWithin } from '../../platform/deadline.js';
import type { SmtpReply } from '../smtp-reply.js';
import { CarriedCounters } from './carried-counters.js';
import { Leases } from './leases.js';
import { type Counted, LEASE_MS, type Limit } from './limit.js';
import { LocalLimiter } from './local-limiter.js';
import type { OverrideCache } from './override-cache.js';
import { neverFits, notKnown, reached } from './refusal.js';
import { refundUnits, returnUnits } from './steps.js';
import { LATE, type LimitDecision, Taker, type UsedUnit } from './taker.js';
import { type Caller, type Use, usesOf } from './uses.js';

export interface Taken {
  /** Why the event is refused; then nothing was taken. */
  readonly refusal: SmtpReply | null;
  /** How long the client waits for its turn. */
  readonly pauseMs: number;
  /** For the end of a connection and a login that did not fail: they no longer count. */
  readonly giveBack: () => void;
}

/** A unit that the store has counted at `takenAt` by its own clock. */
export type Charge = UsedUnit & { readonly takenAt: number };

export interface Receipt extends Taken {
  /** Empty if the event was refused, or decided without the store. */
  readonly charges: readonly Charge[];
  /** An earlier event with the same name was already counted. */
  readonly isRepeat: boolean;
}

type MessageOutcome = 'sent' | 'abandoned';

export interface LimitsOptions {
  readonly limits: readonly Limit[];
  readonly overrides?: OverrideCache;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  /** What the keys begin with now. */
  readonly prefix: () => string;
  /** What they begin with in a store of one group. */
  readonly ratePrefix: string;
  /** Makes members unique across nodes and restarts. */
  readonly owner: string;
  readonly commandTimeoutMs: number;
  /** Number of nodes that share the limits. */
  readonly nodeCount: () => number;
  readonly onReached: (limit: string) => void;
  /** A decision without the store. */
  readonly onAlone: () => void;
  /** What clients read instead of the reply of an SMTP node. */
  readonly reached?: typeof reached;
  /** Default: refusals are logged, once a minute for each client, user or domain. */
  readonly logsRefusals?: boolean;
}

export interface TakeOptions {
  /**
   * Names what is counted. The same name counts once in a sliding window, whoever asks and however
   * often.
   */
  readonly nameOf?: (of: Counted) => string;
  /** After which the limits decide without the store; by default after the command has failed. */
  readonly withinMs?: number;
}

const FREE: Receipt = {
  refusal: null,
  pauseMs: 0,
  giveBack: () => undefined,
  charges: [],
  isRepeat: false,
};
/** How long the store remembers a settled message. An SMTP transaction is far shorter. */
const SETTLED_MS = 86_400_000;
/** Between two lines about the same client, user or domain. */
const LOG_MS = 60_000;
/** How long the store may be away before units are left to leave their windows by themselves. */
const RETURN_MS = 60_000;
/** How much the clocks of the members of a store may differ. */
const CLOCKS_MS = 500;

export class RateLimits {
  #options: LimitsOptions;
  readonly #leases: Leases;
  readonly #taker: Taker;
  readonly #carried: CarriedCounters;
  readonly #local = new LocalLimiter();
  readonly #logged = new LocalLimiter();
  #sequence = 0;
  #isAlone = false;
  /** Names of units that were refused without the store. Who asks again keeps them. */
  readonly #returning = new Set<string>();

  constructor(options: LimitsOptions) {
    this.#options = options;
    this.#leases = new Leases(options.store, options.clock, options.log, LEASE_MS);
    this.#taker = new Taker(options.store, options.clock);
    this.#carried = new CarriedCounters(options.store, options.clock, options.log);
  }

  /** From now on. What was taken stays taken. */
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

  /** Takes `amount` of all limits for one of `of`. Never rejects. */
  async take(
    of: readonly Counted[],
    caller: Caller,
    amount = 1,
    options: TakeOptions = {},
  ): Promise<Receipt> {
    const units = this.#unitsOf(of, caller, options.nameOf);
    if (units.length === 0) return FREE;
    if (this.#options.store.spreadAt !== null) await this.#carry(units);
    const tooSmall = units.find(({ limit }) => amount > limit.burst);
    if (tooSmall !== undefined) {
      return this.#refuse(tooSmall, neverFits(tooSmall.limit, tooSmall.subject));
    }
    const { store, clock, commandTimeoutMs } = this.#options;
    // Do not wait for a store that has been down for a while.
    if (store.downForMs > commandTimeoutMs) {
      return this.#holdIfTaken(this.#decideAlone(units, amount, 'it is not connected'), units);
    }
    for (const { member } of units) this.#returning.delete(member);
    const { withinMs } = options;
    const deadline = clock.monotonic() + (withinMs ?? Number.POSITIVE_INFINITY);
    const isStrict = withinMs !== undefined;
    const asked = this.#taker.take(units, amount, withinMs ?? commandTimeoutMs, isStrict);
    const isLate = isStrict && !(await settledWithin(clock, asked, withinMs));
    const answer = isLate ? LATE : await asked;
    if (typeof answer !== 'string') return this.#holdIfTaken(this.#read(answer, units), units);
    // The store got its second group meanwhile, and has done nothing.
    if (this.#presentKey(units[0]!.key) !== units[0]!.key) {
      return this.take(of, caller, amount, options);
    }
    const taken = this.#decideAlone(units, amount, answer);
    if (taken.refusal !== null && isStrict) void this.#takeBack(units, deadline);
    return this.#holdIfTaken(taken, units);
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
  ): Promise<MessageOutcome | null> {
    const { store, prefix, clock, log, limits, commandTimeoutMs } = this.#options;
    if (limits.length === 0 || store.downForMs > commandTimeoutMs) return null;
    // No limit has a name that begins with an underscore.
    const keys = [`${prefix()}_settled:${id}`, ...charges.map(({ key }) => this.#presentKey(key))];
    const units = charges.flatMap(({ member, limit, takenAt }) => [
      member,
      limit.algorithm,
      limit.max,
      Math.ceil(limit.perMs),
      takenAt,
    ]);
    const recorded = store
      .script(refundUnits, keys, [outcome, SETTLED_MS, ...units], RETURN_MS)
      .then(
        (reply) => reply as MessageOutcome,
        (error: unknown) => {
          log.debug('Message not settled; it counts as sent', { reason: reasonOf(error) });
          return null;
        },
      );
    return (await settledWithin(clock, recorded, Math.max(0, withinMs))) ? recorded : null;
  }

  /**
   * Counts towards a limit of one request in `perMs`, which applies to no client. True if it
   * is allowed. Rejects if the store does not decide.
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
    const answer = await this.#taker.take([unit], 1, commandTimeoutMs, false);
    if (typeof answer === 'string') throw new Error(answer);
    return answer.exceeded === undefined;
  }

  async #carry(units: readonly UsedUnit[]): Promise<void> {
    const { prefix, ratePrefix } = this.#options;
    this.#leases.rename(this.#presentKey);
    await this.#carried.carry(
      units.map(({ key, limit }) => {
        return { key, before: ratePrefix + key.slice(prefix().length), ms: 2 * limit.perMs };
      }),
    );
  }

  /** The store may have got its second group since the unit was taken. */
  readonly #presentKey = (key: string): string => {
    const { prefix, ratePrefix } = this.#options;
    const begin = prefix();
    return key.startsWith(begin) ? key : begin + key.slice(ratePrefix.length);
  };

  /** Counts what another node has let in, and counted, as if it had been taken here. */
  takeOver(of: readonly Counted[], caller: Caller): Taken {
    return this.#holdIfTaken(FREE, this.#unitsOf(of, caller));
  }

  #unitsOf(of: readonly Counted[], caller: Caller, nameOf?: TakeOptions['nameOf']): UsedUnit[] {
    const { limits, prefix, owner, overrides } = this.#options;
    this.#sequence += 1;
    const own = `${owner}:${this.#sequence}`;
    const units = usesOf(limits, prefix(), of, caller, overrides).map((use) => ({
      ...use,
      member: nameOf?.(use.limit.of) ?? own,
    }));
    // They know what was taken, so the step looks at them first.
    const isWindow = ({ limit }: Use): boolean => limit.algorithm === 'sliding-window';
    return [...units.filter(isWindow), ...units.filter((unit) => !isWindow(unit))];
  }

  #holdIfTaken(taken: Receipt, units: readonly UsedUnit[]): Receipt {
    if (taken.refusal !== null) return taken;
    const open = units.filter(({ limit }) => limit.of === 'open-connections');
    for (const unit of open) this.#leases.hold(unit);
    return { ...taken, giveBack: () => this.#giveBack(units) };
  }

  #read(answer: LimitDecision, units: readonly UsedUnit[]): Receipt {
    const { exceeded, retryMs, pauseMs, foreign, isRepeat, time } = answer;
    const { log } = this.#options;
    if (foreign !== '') log.warn('Deleted foreign data from a rate limit key', { key: foreign });
    if (this.#isAlone) log.info('Store available; shared rate limits resumed');
    this.#isAlone = false;
    if (exceeded === undefined) {
      const charges = units.map((unit) => ({ ...unit, takenAt: time }));
      return { ...FREE, pauseMs, charges, isRepeat };
    }
    return this.#refuse(exceeded, this.#reached(exceeded.limit, exceeded.subject, retryMs));
  }

  #decideAlone(uses: readonly UsedUnit[], amount: number, reason: string): Receipt {
    const { clock, nodeCount, onAlone, log } = this.#options;
    const nodes = Math.max(1, nodeCount());
    onAlone();
    if (!this.#isAlone) {
      log.warn('Store unavailable; rate limits fall back to when_store_is_away', { reason, nodes });
    }
    this.#isAlone = true;
    for (const use of uses) {
      const { limit, key, subject } = use;
      if (limit.whenStoreIsAway === 'open') continue;
      if (limit.whenStoreIsAway === 'closed') return this.#refuse(use, notKnown(limit));
      const max = Math.max(1, Math.floor(limit.max / nodes));
      const isOpen = limit.of === 'open-connections';
      if (isOpen && this.#leases.count(key) < max) continue;
      const share = { max, windowMs: limit.perMs };
      const wait = isOpen
        ? 0
        : this.#local.take(key, share, clock.monotonic(), Math.min(amount, max), use.member);
      if (isOpen || wait > 0) return this.#refuse(use, this.#reached(limit, subject, wait));
    }
    return FREE;
  }

  get #reached(): typeof reached {
    return this.#options.reached ?? reached;
  }

  #refuse({ limit, key, subject }: Use, refusal: SmtpReply): Receipt {
    const { onReached, log, clock, logsRefusals = true } = this.#options;
    onReached(limit.name);
    if (
      logsRefusals &&
      this.#logged.take(key, { max: 1, windowMs: LOG_MS }, clock.monotonic()) === 0
    ) {
      log.info('Limit reached', { limit: limit.name, by: subject, reply: refusal.message });
    }
    return { ...FREE, refusal };
  }

  #giveBack(units: readonly UsedUnit[]): void {
    const { store, log } = this.#options;
    for (const { limit, key: taken, member } of units) {
      if (limit.of !== 'open-connections' && limit.of !== 'failed-logins') continue;
      const key = this.#presentKey(taken);
      this.#leases.release({ key, member });
      this.#local.release(taken, member);
      if (!store.up) continue;
      store
        .run('zrem', (client) => client.zrem(key, member))
        // It leaves the window by itself.
        .catch((error: unknown) =>
          log.debug('Failed to remove a rate limit entry', { reason: reasonOf(error) }),
        );
    }
  }

  /**
   * What was refused must not count, and the store may have counted it without an answer in time. A
   * member of the store may still pass it on, so this waits until that has no effect any more.
   */
  async #takeBack(units: readonly UsedUnit[], deadline: number): Promise<void> {
    const { clock } = this.#options;
    for (const { member } of units) this.#returning.add(member);
    await pause(clock, Math.max(0, deadline - clock.monotonic()) + CLOCKS_MS);
    const windows = units.filter(
      ({ limit, member }) => limit.algorithm === 'sliding-window' && this.#returning.has(member),
    );
    for (const { member } of units) this.#returning.delete(member);
    if (windows.length === 0) return;
    const keys = windows.map(({ key }) => key);
    const members = windows.map(({ member }) => member);
    try {
      await this.#options.store.script(returnUnits, keys, members, RETURN_MS);
    } catch (error) {
      this.#options.log.debug('Failed to release rate limit entries', { reason: reasonOf(error) });
    }
  }
}
