// The limiter behind the RateLimiter library and the mail programs. An event is charged atomically
// to all of its limits, or to none. If the store does not answer in time, each limit follows its
// policy, and the counters are corrected afterwards to match that decision.

import { reasonOf } from '../../base/errors.js';
import {
  type BatcherParts,
  type ChargeAnswer,
  ChargeBatcher,
  type ChargeRequest,
  type LimitDecision,
} from './charge-batcher.js';
import { changingCounters } from './counter-versions.js';
import { LimitSteps } from './limit-steps.js';
import { LocalShares, type ShareState } from './local-shares.js';
import { RefusalCache } from './refusal-cache.js';
import type { LimitCharge } from './rule.js';
import { refundUnits } from './scripts.js';

export interface LimiterParts<Unit extends LimitCharge> extends BatcherParts {
  /** Unique to this limiter. */
  readonly owner: string;
  /** Names the step keys, which successive limiters of a process may share. Default: `owner` */
  readonly processId?: string;
  /** The current prefix of the step keys, in the shard of the counters. */
  readonly stepPrefix: () => string;
  /** How many nodes share the limits. */
  readonly nodeCount: () => number;
  /** Translates a key from before a change of the prefix. */
  readonly currentKey?: (key: string) => string;
  /** Decides on a unit whose share the program counts itself. Undefined for other units. */
  readonly hasLocalRoom?: (unit: Unit, nodes: number) => boolean | undefined;
  readonly onRefundFailed: (reason: string) => void;
}

/** A charge that the store has counted. */
export type ChargeOf<Unit extends LimitCharge> = Unit & {
  readonly amount: number;
  /**
   * By the store's clock: the time of the charge, or when a token bucket begins to regain it. A
   * later refund returns only the rest.
   */
  readonly refundableAt: number;
};

/** A request after the wait for the store. */
export interface LimitCheck<Unit extends LimitCharge> {
  readonly request: ChargeRequest<Unit>;
  readonly asked: Promise<ChargeAnswer<Unit>>;
  /** Null if the store has not answered in time. */
  readonly answer: ChargeAnswer<Unit> | null;
}

export interface Admitted<Unit extends LimitCharge> {
  readonly isAdmitted: true;
  /** Returns the event's charges to all limits, once. Never rejects. */
  readonly refund: (withinMs?: number) => Promise<void>;
  /** For units that the caller removes from the store itself, which it may do on resolution. */
  readonly forget: (isForgotten: (unit: Unit) => boolean) => Promise<void>;
}

interface Refused<Unit extends LimitCharge> {
  readonly isAdmitted: false;
  readonly unit: Unit;
  /** Null if the limit fails closed. */
  readonly retryMs: number | null;
}

export type LimitVerdict<Unit extends LimitCharge> = (Admitted<Unit> | Refused<Unit>) & {
  /** The store's decision, or why this node has decided. */
  readonly decision: ChargeAnswer<Unit>;
  /** The delay that a leaky bucket imposes on an admitted event. */
  readonly pauseMs?: number;
  /** If this node has decided: the shares that it has examined. */
  readonly shares?: ReadonlyMap<Unit, ShareState>;
};

const NO_ANSWER = 'no answer in time';
/** A refund is repeated for the period of its limits, within these bounds. */
const REFUND_MS_MIN = 60_000;
const REFUND_MS_MAX = 3_600_000;

export function chargesIn<Unit extends LimitCharge>(
  answer: ChargeAnswer<Unit>,
  { action = 'charge', amount }: ChargeRequest<Unit>,
): ChargeOf<Unit>[] {
  if (typeof answer === 'string' || answer.exceeded !== undefined || action !== 'charge') return [];
  return answer.units.map((unit, at) => {
    const { algorithm, perMs, max } = unit.limit;
    // Usage is rounded up, so the last of the earlier tokens may be nearly regained.
    const earlier = algorithm === 'token-bucket' ? (answer.usage[at]?.used ?? 0) - amount - 1 : 0;
    const refundableAt = answer.time + Math.floor((Math.max(0, earlier) * perMs) / max);
    return { ...unit, amount, refundableAt };
  });
}

function refundMsOf(charges: readonly LimitCharge[]): number {
  const longest = charges.reduce((ms, { limit }) => Math.max(ms, limit.perMs), REFUND_MS_MIN);
  return Math.min(longest, REFUND_MS_MAX);
}

export class Limiter<Unit extends LimitCharge> {
  readonly steps: LimitSteps;
  readonly #parts: LimiterParts<Unit>;
  readonly #batcher: ChargeBatcher<Unit>;
  readonly #shares: LocalShares;
  /** Null for the in-memory store, which has no log, and whose tests expect exact answers. */
  readonly #refusals: RefusalCache | null;
  /** Locally rejected units that await a refund. A repeated request cancels the refund. */
  readonly #pendingRefunds = new Set<string>();
  #sequence = 0;

  constructor(parts: LimiterParts<Unit>) {
    const { calls, clock, owner, processId = owner, stepPrefix } = parts;
    this.#parts = parts;
    this.steps = new LimitSteps(calls.owed, () => `${stepPrefix()}${processId}`);
    this.#batcher = new ChargeBatcher(parts, this.steps);
    this.#shares = new LocalShares(clock);
    this.#refusals = calls.owed.isAlone ? null : new RefusalCache(clock);
  }

  /** A name that no other event has, on any node. */
  nextMember(): string {
    return `${this.#parts.owner}:${++this.#sequence}`;
  }

  /** Null if the caller cannot wait any longer. The work then continues in the background. */
  async waitFor<T>(work: Promise<T>, withinMs?: number): Promise<T | null> {
    return (await this.#parts.calls.waitFor(work, this.#parts.prefix(), withinMs)) ? work : null;
  }

  /** The first half of a check. No amount may exceed the burst of a unit. Never rejects. */
  async ask(request: ChargeRequest<Unit>, withinMs: number): Promise<LimitCheck<Unit>> {
    for (const { member } of request.units) this.#pendingRefunds.delete(member);
    const cached = this.#refusals?.find(request);
    if (cached !== undefined) {
      // A loop of checks must let the event loop run.
      await new Promise<void>((resolve) => this.#parts.clock.endOfTurn(resolve));
      return { request, asked: Promise.resolve(cached), answer: cached };
    }
    const onDecision = this.#refusals?.observe(request);
    const asked = this.#submit(request);
    const answer = await this.waitFor(asked, withinMs);
    if (answer !== null && typeof answer !== 'string') onDecision?.(answer);
    return { request, asked, answer };
  }

  /** The second half. It is synchronous, so that the caller can act before the next decision. */
  decide(check: LimitCheck<Unit>): LimitVerdict<Unit> {
    const { request, answer } = check;
    if (answer === null || typeof answer === 'string') return this.#decideLocally(check);
    const { exceeded, retryMs } = answer;
    if (exceeded) return { isAdmitted: false, unit: exceeded, retryMs, decision: answer };
    const { refund, forget } = this.#admit(request.units, async () => chargesIn(answer, request));
    return { isAdmitted: true, refund, forget, decision: answer, pauseMs: answer.pauseMs };
  }

  /** A check without a policy for outages. */
  async askStore(request: ChargeRequest<Unit>): Promise<ChargeAnswer<Unit>> {
    const answer = await this.waitFor(this.#batcher.submit(request));
    this.#batcher.withdraw(request);
    return answer ?? NO_ANSWER;
  }

  /** Admits an event that this node does not have to charge. */
  admitUncharged(units: readonly Unit[]): Admitted<Unit> {
    return this.#admit(units, async () => []);
  }

  /** Deletes counters and lockouts. Stays pending during an outage, and never rejects. */
  reset(units: readonly Unit[]): Promise<ChargeAnswer<Unit>> {
    for (const { key } of units) this.#shares.reset(key);
    return this.#clear('reset', units);
  }

  /**
   * Records `outcome` for `ttlMs` and refunds `charges`, unless `id` is already settled. Resolves
   * with the recorded outcome, or null after a failure.
   */
  async settle(
    id: string,
    outcome: string,
    charges: readonly ChargeOf<Unit>[],
    ttlMs: number,
  ): Promise<string | null> {
    const { calls, prefix, currentKey, onRefundFailed } = this.#parts;
    const counters = charges.map(({ key }) => ({ key: currentKey?.(key) ?? key }));
    // The underscore prevents a collision with the name of a configured limit.
    const keys = [`${prefix()}_settled:${id}`, ...counters.map(({ key }) => key)];
    const units = charges.flatMap(({ member, limit, refundableAt, amount }) => [
      member,
      limit.algorithm,
      limit.max,
      Math.ceil(limit.perMs),
      refundableAt,
      amount,
    ]);
    for (const { key, amount } of charges) this.#shares.noteRefund(key, amount);
    try {
      const args = [outcome, ttlMs, ...units];
      const settled = calls.owedFor(refundMsOf(charges)).script(refundUnits, keys, args);
      return (await changingCounters(counters, settled)) as string;
    } catch (error) {
      onRefundFailed(reasonOf(error));
      return null;
    }
  }

  async #refund(charges: readonly ChargeOf<Unit>[]): Promise<void> {
    if (charges.length === 0) return;
    await this.settle(this.nextMember(), 'abandoned', charges, Math.ceil(2 * refundMsOf(charges)));
  }

  #clear(action: 'reset' | 'unlock', units: readonly Unit[]): Promise<ChargeAnswer<Unit>> {
    return changingCounters(units, this.#submit({ action, units, amount: 0 }));
  }

  async #submit(request: ChargeRequest<Unit>): Promise<ChargeAnswer<Unit>> {
    const answer = await this.#batcher.submit(request);
    if (typeof answer !== 'string') this.#shares.learn(answer as LimitDecision);
    return answer;
  }

  /**
   * `charged` resolves with what the store has counted in the end, and refunds must follow it.
   * `debt` is the charge that is still to be sent, if the event was admitted without the store.
   */
  #admit(
    units: readonly Unit[],
    charged: () => Promise<readonly ChargeOf<Unit>[]>,
    debt?: ChargeRequest<Unit>,
  ): Admitted<Unit> {
    const cancel = (isCancelled: (unit: Unit) => boolean): void => {
      for (const unit of units) if (isCancelled(unit)) this.#shares.release(unit);
      if (debt === undefined) return;
      debt.units = debt.units.filter((unit) => !isCancelled(unit));
      if (debt.units.length === 0) this.#batcher.withdraw(debt);
    };
    let refunded: Promise<void> | undefined;
    return {
      isAdmitted: true,
      refund: async (withinMs) => {
        cancel(() => true);
        refunded ??= charged().then((charges) => this.#refund(charges));
        await this.waitFor(refunded, withinMs);
      },
      forget: async (isForgotten) => {
        cancel(isForgotten);
        for (const { key } of (await charged()).filter(isForgotten))
          this.#shares.noteRefund(key, 1);
      },
    };
  }

  /** Once the store has answered the request after all, its counters follow this decision. */
  #decideLocally({ request, asked, answer }: LimitCheck<Unit>): LimitVerdict<Unit> {
    const { units, action = 'charge' } = request;
    const decision = answer ?? NO_ANSWER;
    const isOwed = answer === null && action === 'charge';
    const shares = new Map<Unit, ShareState>();
    this.#batcher.withdraw(request);
    if (isOwed) void this.#liftLateLockouts(asked);
    const refused = this.#applyPolicies(request, shares);
    if (refused !== null) {
      if (isOwed) void this.#refundRejected(request, asked);
      return { ...refused, decision, shares };
    }
    const pauseMs = Math.max(0, ...[...shares.values()].map((share) => share.pauseMs ?? 0));
    if (!isOwed) return { ...this.admitUncharged(units), decision, shares, pauseMs };
    const debt = { ...request, admittedAt: this.#parts.clock.monotonic() };
    const charged = asked.then(async (late) => {
      const isSettled = chargesIn(late, request).length > 0 || debt.units.length === 0;
      return chargesIn(isSettled ? late : await this.#submit(debt), request);
    });
    return { ...this.#admit(units, () => charged, debt), decision, shares, pauseMs };
  }

  /** Null if the policy of every limit admits the event. Adds to `shares` what it examines. */
  #applyPolicies(
    request: ChargeRequest<Unit>,
    shares: Map<Unit, ShareState>,
  ): Refused<Unit> | null {
    const { units, amount, action } = request;
    const { nodeCount, hasLocalRoom } = this.#parts;
    const nodes = Math.max(1, nodeCount());
    let refused: Refused<Unit> | null = null;
    for (const unit of units) {
      const policy = unit.limit.whenStoreIsAway;
      const hasRoom = policy === 'share' ? hasLocalRoom?.(unit, nodes) : policy === 'open';
      const retryMs = policy === 'closed' ? null : 0;
      if (hasRoom === false) refused ??= { isAdmitted: false, unit, retryMs };
      if (hasRoom !== undefined) continue;
      // Every share is read, because a retry must pass them all.
      const share = this.#shares.take(unit, amount, nodes, true);
      shares.set(unit, share);
      const longestMs = refused === null ? 0 : (refused.retryMs ?? Number.POSITIVE_INFINITY);
      if (share.waitMs > longestMs) refused = { isAdmitted: false, unit, retryMs: share.waitMs };
    }
    if (refused !== null || action === 'read') return refused;
    for (const unit of shares.keys())
      shares.set(unit, this.#shares.take(unit, amount, nodes, false));
    return null;
  }

  /** A late call may find a counter filled by other late calls, which are about to be refunded. */
  async #liftLateLockouts(asked: Promise<ChargeAnswer<Unit>>): Promise<void> {
    const answer = await asked;
    if (typeof answer === 'string') return;
    const units = answer.units.filter((_, at) => (answer.usage[at]?.lockedMs ?? 0) > 0);
    if (units.length > 0) await this.#clear('unlock', units);
  }

  /** Refunds a locally rejected event if the store turns out to have counted it. */
  async #refundRejected(
    request: ChargeRequest<Unit>,
    asked: Promise<ChargeAnswer<Unit>>,
  ): Promise<void> {
    for (const { member } of request.units) this.#pendingRefunds.add(member);
    const answer = await asked;
    const isOwed = request.units.every(({ member }) => this.#pendingRefunds.has(member));
    for (const { member } of request.units) this.#pendingRefunds.delete(member);
    if (isOwed && typeof answer !== 'string' && !answer.isRepeat) {
      await this.#refund(chargesIn(answer, request));
    }
  }
}
