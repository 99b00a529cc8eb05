// Sends limit checks to the store. Events that arrive while calls are in flight are batched into
// the next call, which lowers the cost per event under load.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Clock } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import type { LimitUnit } from './leases.js';
import { takeUnits } from './scripts.js';
import type { ApplicableLimit } from './uses.js';

/** An event's charge to one limit. */
export type LimitCharge = ApplicableLimit & LimitUnit;

export interface LimitDecision {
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
  /** The time of the decision, by the store's clock. */
  readonly time: number;
}

interface PendingCharge {
  readonly units: readonly LimitCharge[];
  readonly amount: number;
  /** The deadline, in monotonic ms. */
  readonly until: number;
  /** The store must not charge the event after its deadline. */
  readonly isStrict: boolean;
  readonly resolve: (answer: LimitDecision | string) => void;
}

export const DEADLINE_PASSED = 'the deadline has passed';
/** Maximum concurrent script calls. Fewer would add latency while the store has capacity. */
const CALLS_IN_FLIGHT_MAX = 4;
/** Maximum events per call, which keeps each call within a few ms. */
const EVENTS_PER_CALL_MAX = 50;

export class ChargeBatcher {
  readonly #store: Store;
  readonly #clock: Clock;
  #queuedCharges: PendingCharge[] = [];
  #callsInFlight = 0;
  /** The store's clock minus this node's monotonic clock, as of the last reply. */
  #storeClockOffsetMs = Number.POSITIVE_INFINITY;
  /** Whether the store supports CL.THROTTLE. Assumed until a reply says otherwise. */
  #hasThrottle = true;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Resolves with the decision, or with an error message. */
  take(
    units: readonly LimitCharge[],
    amount: number,
    withinMs: number,
    isStrict: boolean,
  ): Promise<LimitDecision | string> {
    const until = this.#clock.monotonic() + withinMs;
    return new Promise((resolve) => {
      this.#queuedCharges.push({ units, amount, until, isStrict, resolve });
      if (this.#callsInFlight < CALLS_IN_FLIGHT_MAX) void this.#drainQueue();
    });
  }

  async #drainQueue(): Promise<void> {
    this.#callsInFlight += 1;
    while (this.#queuedCharges.length > 0) {
      const now = this.#clock.monotonic();
      const next = this.#queuedCharges.splice(0, EVENTS_PER_CALL_MAX);
      const events = next.filter(({ until }) => until >= now);
      for (const { until, resolve } of next) if (until < now) resolve(DEADLINE_PASSED);
      if (events.length === 0) continue;
      const withinMs = Math.max(...events.map(({ until }) => until - now));
      await settledWithin(this.#clock, this.#sendBatch(events, withinMs), withinMs);
    }
    this.#callsInFlight -= 1;
  }

  async #sendBatch(events: readonly PendingCharge[], withinMs: number): Promise<void> {
    const keys = events.flatMap(({ units }) =>
      units.flatMap(({ key, limit }) => (limit.lockoutMs > 0 ? [key, `${key}:lockout`] : [key])),
    );
    const args = events.flatMap((event) => this.#argumentsOf(event));
    try {
      const reply = await this.#store.script(
        takeUnits,
        keys,
        [this.#hasThrottle ? 1 : 0, ...args],
        withinMs,
      );
      const [time, hasThrottle, ...answers] = reply as [number, number, ...unknown[][]];
      this.#storeClockOffsetMs = Number(time) - this.#clock.monotonic();
      this.#hasThrottle = Number(hasThrottle) === 1;
      for (const [at, { units, resolve }] of events.entries()) {
        resolve(parseDecision(answers[at]!, units, Number(time)));
      }
    } catch (error) {
      for (const { resolve } of events) resolve(reasonOf(error));
    }
  }

  #argumentsOf({ units, amount, until, isStrict }: PendingCharge): (string | number)[] {
    const time = until + this.#storeClockOffsetMs;
    const rows = units.flatMap(({ limit, member }) => {
      const { algorithm, max, perMs, burst, lockoutMs } = limit;
      return [member, algorithm, max, Math.ceil(perMs), burst, Math.ceil(lockoutMs)];
    });
    return [
      amount,
      isStrict && Number.isFinite(time) ? Math.floor(time) : 0,
      units.length,
      ...rows,
    ];
  }
}

function parseDecision(
  answer: readonly unknown[],
  units: readonly LimitCharge[],
  time: number,
): LimitDecision | string {
  const [exceeded = 0, retryMs = 0, pauseMs = 0] = answer.slice(0, 3).map(Number);
  if (exceeded === -1) return DEADLINE_PASSED;
  return {
    exceeded: units[exceeded - 1],
    retryMs,
    pauseMs,
    foreign: String(answer[3]),
    isRepeat: Number(answer[4]) === 1,
    time,
  };
}
