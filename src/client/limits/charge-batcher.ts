// Sends limit checks to the store. Events that arrive while calls are in flight are batched into
// the next call, which lowers the cost per event under load. During an outage they wait here.

import { reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/time/clock.js';
import type { CallPath } from '../calls/call-path.js';
import type { LimitSteps } from './limit-steps.js';
import type { NodeCount } from './node-count.js';
import type { LimitCharge } from './rule.js';
import { takeUnits } from './scripts.js';

export interface ChargeRequest<Unit extends LimitCharge = LimitCharge> {
  /** See lua/take-units.lua. Default: charge */
  readonly action?: 'charge' | 'read' | 'reset' | 'unlock';
  /** May be narrowed until the request is sent. */
  units: readonly Unit[];
  readonly amount: number;
  /** A key to set if the event is charged. */
  readonly marker?: string;
  /** True if the caller has named the units. A sliding window admits a name that it has counted. */
  readonly isNamed?: boolean;
  /** True if another process may have charged these names, which rules out a cached refusal. */
  readonly mayBeCounted?: boolean;
  /** When the event was admitted without the store, in monotonic ms. It is charged unchecked. */
  readonly admittedAt?: number;
}

/** The state of a limit's counter after an event. */
export interface CounterUsage {
  readonly used: number;
  /** The rest of the lockout; 0 if there is none. */
  readonly lockedMs: number;
  /** With exact times: when a sliding window or token bucket frees an earlier unit. Otherwise 0. */
  readonly oldestLeavesMs: number;
}

export interface LimitDecision<Unit extends LimitCharge = LimitCharge> {
  readonly units: readonly Unit[];
  /** For each unit; null if its counter was not read. */
  readonly usage: readonly (CounterUsage | null)[];
  /** The exceeded unit with the longest wait; undefined if all were taken. */
  readonly exceeded: Unit | undefined;
  /** Time until the exceeded limit allows the request. */
  readonly retryMs: number;
  /** The delay that a leaky bucket imposes on the client. */
  readonly pauseMs: number;
  /** A key that was deleted because it did not hold a counter; empty if none. */
  readonly foreign: string;
  /** True if this event is a duplicate that a sliding window has already counted. */
  readonly isRepeat: boolean;
  /** The time of the charge, by the store's clock. */
  readonly time: number;
  /** True if this process has repeated an earlier refusal of the store (refusal-cache.ts). */
  readonly isCached?: boolean;
}

/** The store's decision, or why there is none. */
export type ChargeAnswer<Unit extends LimitCharge = LimitCharge> = LimitDecision<Unit> | string;

export interface BatcherParts {
  readonly calls: Pick<CallPath, 'owed' | 'owedFor' | 'waitFor' | 'afterOutage'>;
  /** The current key prefix of the counters. */
  readonly prefix: () => string;
  readonly clock: Clock;
  /**
   * Exact retry and reset times cost a read per sliding window. They also rule out CL.THROTTLE,
   * which answers in seconds and stores a bucket differently, so all users of a key must agree.
   */
  readonly hasExactTimes: boolean;
  /** Is updated by each call. */
  readonly nodes?: NodeCount | undefined;
}

interface SentCharge<Unit extends LimitCharge> {
  readonly request: ChargeRequest<Unit>;
  /** The request's units when it was sent. */
  readonly units: readonly Unit[];
  /** For an event that was admitted without the store. */
  readonly ageMs: number | undefined;
  readonly resolve: (answer: ChargeAnswer<Unit>) => void;
}

/** What lua/take-units.lua reports only if it applies. Limits are numbered from 1. */
interface EventDetails
  extends Partial<Pick<LimitDecision, 'retryMs' | 'pauseMs' | 'foreign' | 'isRepeat'>> {
  readonly exceeded?: number;
  readonly [ofLimit: `${'lockedMs' | 'oldestLeavesMs'}${number}`]: number | undefined;
}

type EventReply = readonly (number | EventDetails)[];
type CallReply = [hasThrottle: number, nodeCount: number, now: number, ...EventReply[]];

/** Maximum concurrent script calls. Fewer would add latency while the store has capacity. */
const CALLS_IN_FLIGHT_MAX = 4;
/** Maximum events per call, which keeps each call within a few ms. */
const EVENTS_PER_CALL_MAX = 50;
/** Fewer events are not worth a call of their own. */
const EVENTS_PER_CALL_MIN = 25;
/** A sliding window stores each unit of an amount, so a batch also ends at this many units. */
const WINDOW_UNITS_PER_CALL = 1_000;
/** Bounds the memory in a long outage, and the delay of the first checks after it. */
const UNCHARGED_EVENTS_MAX = 10_000;

export class ChargeBatcher<Unit extends LimitCharge> {
  readonly #parts: BatcherParts;
  readonly #steps: LimitSteps;
  readonly #queued = new Map<ChargeRequest<Unit>, SentCharge<Unit>['resolve']>();
  /** Includes the calls that still collect their events. */
  #callsInFlight = 0;
  #callsSent = 0;
  /** CL.THROTTLE is assumed to exist until a reply says otherwise. */
  #usesThrottle: boolean;

  constructor(parts: BatcherParts, steps: LimitSteps) {
    this.#parts = parts;
    this.#steps = steps;
    this.#usesThrottle = !parts.hasExactTimes;
  }

  /** Stays pending during an outage, unless the request is withdrawn. Never rejects. */
  submit(request: ChargeRequest<Unit>): Promise<ChargeAnswer<Unit>> {
    const outlastsCaller = request.admittedAt !== undefined || request.action === 'reset';
    if (outlastsCaller && this.#queued.size >= UNCHARGED_EVENTS_MAX) {
      return Promise.resolve('too many events await their charge');
    }
    return new Promise((resolve) => {
      this.#queued.set(request, resolve);
      if (this.#callsInFlight < CALLS_IN_FLIGHT_MAX) void this.#drainQueue();
    });
  }

  /** Does nothing if the request has been sent. */
  withdraw(request: ChargeRequest<Unit>): void {
    this.#queued.get(request)?.('the request was withdrawn');
    this.#queued.delete(request);
  }

  async #drainQueue(): Promise<void> {
    this.#callsInFlight += 1;
    while (this.#queued.size > 0) {
      await this.#parts.calls.afterOutage(this.#parts.prefix());
      const events = this.#nextBatch();
      if (events.length === 0) continue;
      this.#callsSent += 1;
      await this.#sendBatch(events);
      this.#callsSent -= 1;
    }
    this.#callsInFlight -= 1;
  }

  #nextBatch(): SentCharge<Unit>[] {
    const events: SentCharge<Unit>[] = [];
    // With several calls in flight, the store works while this process handles a reply.
    const fairShare = this.#queued.size / (CALLS_IN_FLIGHT_MAX - this.#callsSent);
    const size = Math.min(Math.max(fairShare, EVENTS_PER_CALL_MIN), EVENTS_PER_CALL_MAX);
    let windowUnits = 0;
    for (const [request, resolve] of this.#queued) {
      const { units, amount, admittedAt } = request;
      this.#queued.delete(request);
      const ageMs =
        admittedAt === undefined
          ? undefined
          : Math.floor(this.#parts.clock.monotonic() - admittedAt);
      events.push({ request, units, ageMs, resolve });
      for (const { limit } of units)
        if (limit.algorithm === 'sliding-window') windowUnits += amount;
      if (events.length >= size || windowUnits >= WINDOW_UNITS_PER_CALL) break;
    }
    return events;
  }

  async #sendBatch(events: readonly SentCharge<Unit>[]): Promise<void> {
    const { hasExactTimes, nodes } = this.#parts;
    const keys: string[] = [];
    const inexactMode = this.#usesThrottle ? 'throttle' : '';
    const args = [hasExactTimes ? 'exact' : inexactMode, nodes?.nextRegistration() ?? ''];
    for (const [at, event] of events.entries()) {
      const isLikePrevious = at > 0 && haveSameTerms(event, events[at - 1]!);
      args.push(isLikePrevious ? '' : termsOf(event), event.request.marker ?? '');
      for (const { key, member, limit } of event.units) {
        args.push(member);
        keys.push(key);
        if (limit.lockoutMs > 0) keys.push(`${key}:lockout`);
      }
    }
    if (nodes) keys.push(nodes.key);
    try {
      const reply = await this.#steps.run(takeUnits, keys, args);
      const [hasThrottle, nodeCount, now, ...answers] = JSON.parse(reply) as CallReply;
      this.#usesThrottle = hasThrottle === 1;
      if (nodes) nodes.count = nodeCount;
      for (const [at, event] of events.entries())
        event.resolve(parseDecision(answers[at]!, event, now));
    } catch (error) {
      for (const { resolve } of events) resolve(reasonOf(error));
    }
  }
}

type EventTerms = Omit<SentCharge<LimitCharge>, 'resolve'>;

/**
 * When the script looks for names that a sliding window has counted. `on-add` saves a read per
 * window: the script finds a repeat as it adds the name, or before it refuses the event.
 */
type RepeatCheck = 'never' | 'first' | 'on-add';

function repeatCheckOf({ request, units, ageMs }: EventTerms): RepeatCheck {
  // An event with an age may have been counted by a call whose reply was an error.
  if (ageMs !== undefined) return 'first';
  if (!request.isNamed) return 'never';
  const hasOnlyWindows = units.every(
    ({ limit }) => limit.algorithm === 'sliding-window' && limit.lockoutMs === 0,
  );
  return hasOnlyWindows ? 'on-add' : 'first';
}

function termsOf(event: EventTerms): string {
  const { request, units, ageMs } = event;
  const { action = 'charge', amount } = request;
  const rules = units.flatMap(({ limit: { algorithm, max, perMs, burst, lockoutMs } }) => [
    algorithm,
    max,
    Math.ceil(perMs),
    burst,
    Math.ceil(lockoutMs),
  ]);
  return JSON.stringify([action, amount, ageMs ?? false, repeatCheckOf(event), ...rules]);
}

function haveSameTerms({ request, units, ageMs }: EventTerms, other: EventTerms): boolean {
  return (
    request.action === other.request.action &&
    request.amount === other.request.amount &&
    request.isNamed === other.request.isNamed &&
    ageMs === other.ageMs &&
    units.length === other.units.length &&
    units.every(({ limit }, at) => limit === other.units[at]!.limit)
  );
}

function parseDecision<Unit extends LimitCharge>(
  reply: EventReply,
  { request, units, ageMs = 0 }: SentCharge<Unit>,
  now: number,
): LimitDecision<Unit> {
  const details = reply[units.length] as EventDetails | undefined;
  const { exceeded, retryMs = 0, pauseMs = 0, foreign = '', isRepeat = false } = details ?? {};
  const { action = 'charge', amount } = request;
  const charged = exceeded === undefined && action === 'charge' ? amount : 0;
  const usage = units.map(({ limit }, at) => {
    const usedBefore = reply[at] as number;
    if (usedBefore < 0) return null;
    const partialTokenMs = ((usedBefore % 1) * limit.perMs) / limit.max;
    return {
      used: Math.ceil(usedBefore) + charged,
      lockedMs: details?.[`lockedMs${at + 1}`] ?? 0,
      oldestLeavesMs: details?.[`oldestLeavesMs${at + 1}`] ?? partialTokenMs,
    };
  });
  return {
    units,
    usage,
    exceeded: exceeded === undefined ? undefined : units[exceeded - 1],
    retryMs,
    pauseMs,
    foreign,
    isRepeat,
    time: now - ageMs,
  };
}
