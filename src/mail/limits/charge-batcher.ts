// Sends limit checks to the store. Events that arrive while calls are in flight are batched into
// the next call, which lowers the cost per event under load. During an outage they wait here.

import { reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import type { LimitUnit } from './leases.js';
import type { LimitSteps } from './limit-steps.js';
import { takeUnits } from './scripts.js';
import type { ApplicableLimit } from './uses.js';

/** An event's charge to one limit. */
export type LimitCharge = ApplicableLimit & LimitUnit;

export interface ChargeRequest {
  /** May be narrowed until the request is sent. */
  units: readonly LimitCharge[];
  readonly amount: number;
  /** A key to set if the event is charged. */
  readonly marker?: string;
  /** When the event was admitted without the store, in monotonic ms. It is charged unchecked. */
  readonly admittedAt?: number;
}

/** The state of a limit's counter after an event. */
export interface CounterUsage {
  readonly used: number;
  /** The rest of the lockout; 0 if there is none. */
  readonly lockedMs: number;
}

export interface LimitDecision {
  readonly units: readonly LimitCharge[];
  /** For each unit; null if its counter was not read. */
  readonly usage: readonly (CounterUsage | null)[];
  /** The first unit whose limit is exceeded; undefined if all were taken. */
  readonly exceeded: LimitCharge | undefined;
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
}

/** The store's decision, or why there is none. */
export type ChargeAnswer = LimitDecision | string;

interface SentCharge extends Readonly<ChargeRequest> {
  readonly resolve: (answer: ChargeAnswer) => void;
}

/** See ../lua/take-units.lua. */
type EventReply = [number, number, number, string, number, number, ...number[]];

/** Maximum concurrent script calls. Fewer would add latency while the store has capacity. */
const CALLS_IN_FLIGHT_MAX = 4;
/** Maximum events per call, which keeps each call within a few ms. */
const EVENTS_PER_CALL_MAX = 50;
/** Bounds the memory in a long outage, and the delay of the first checks after it. */
const UNCHARGED_EVENTS_MAX = 10_000;

export class ChargeBatcher {
  readonly #steps: LimitSteps;
  readonly #afterOutage: () => Promise<void>;
  readonly #clock: Clock;
  readonly #queued = new Map<ChargeRequest, SentCharge['resolve']>();
  #callsInFlight = 0;
  /** Whether the store supports CL.THROTTLE. Assumed until a reply says otherwise. */
  #hasThrottle = true;

  constructor(steps: LimitSteps, afterOutage: () => Promise<void>, clock: Clock) {
    this.#steps = steps;
    this.#afterOutage = afterOutage;
    this.#clock = clock;
  }

  /** Stays pending during an outage, unless the request is withdrawn. Never rejects. */
  submit(request: ChargeRequest): Promise<ChargeAnswer> {
    if (request.admittedAt !== undefined && this.#queued.size >= UNCHARGED_EVENTS_MAX) {
      return Promise.resolve('too many events await their charge');
    }
    return new Promise((resolve) => {
      this.#queued.set(request, resolve);
      if (this.#callsInFlight < CALLS_IN_FLIGHT_MAX) void this.#drainQueue();
    });
  }

  /** Does nothing if the request has been sent. */
  withdraw(request: ChargeRequest): void {
    this.#queued.get(request)?.('the request was withdrawn');
    this.#queued.delete(request);
  }

  async #drainQueue(): Promise<void> {
    this.#callsInFlight += 1;
    while (this.#queued.size > 0) {
      await this.#afterOutage();
      const events: SentCharge[] = [];
      for (const [request, resolve] of this.#queued) {
        this.#queued.delete(request);
        if (events.push({ ...request, resolve }) === EVENTS_PER_CALL_MAX) break;
      }
      if (events.length > 0) await this.#sendBatch(events);
    }
    this.#callsInFlight -= 1;
  }

  async #sendBatch(events: readonly SentCharge[]): Promise<void> {
    const keys = events.flatMap(({ units }) =>
      units.flatMap(({ key, limit }) => (limit.lockoutMs > 0 ? [key, `${key}:lockout`] : [key])),
    );
    const args = events.flatMap((event) => this.#argumentsOf(event));
    try {
      const reply = await this.#steps.run(takeUnits, keys, [this.#hasThrottle ? 1 : 0, ...args]);
      const [hasThrottle, ...answers] = JSON.parse(reply) as [number, ...EventReply[]];
      this.#hasThrottle = hasThrottle === 1;
      for (const [at, event] of events.entries()) event.resolve(parseDecision(answers[at]!, event));
    } catch (error) {
      for (const { resolve } of events) resolve(reasonOf(error));
    }
  }

  #argumentsOf({ units, amount, marker = '', admittedAt }: SentCharge): (string | number)[] {
    const rows = units.flatMap(({ limit, member }) => {
      const { algorithm, max, perMs, burst, lockoutMs } = limit;
      return [member, algorithm, max, Math.ceil(perMs), burst, Math.ceil(lockoutMs)];
    });
    const ageMs = admittedAt === undefined ? '' : Math.floor(this.#clock.monotonic() - admittedAt);
    return [amount, ageMs, marker, units.length, ...rows];
  }
}

function parseDecision(answer: EventReply, { units, amount }: SentCharge): LimitDecision {
  const [exceeded, retryMs, pauseMs, foreign, isRepeat, time, ...counters] = answer;
  const usage = units.map((_, at) => {
    const [usedBefore = -1, lockedMs = 0] = counters.slice(2 * at);
    return usedBefore < 0 ? null : { used: usedBefore + (exceeded === 0 ? amount : 0), lockedMs };
  });
  return {
    units,
    usage,
    exceeded: units[exceeded - 1],
    retryMs,
    pauseMs,
    foreign,
    isRepeat: isRepeat === 1,
    time,
  };
}
