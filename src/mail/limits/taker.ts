// Takes units in the store. Events that come while others are on their way share the next step: the
// more there are, the less each costs the store.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Clock } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import type { Unit } from './leases.js';
import { takeUnits } from './steps.js';
import type { Use } from './uses.js';

/** A unit of a limit that an event counts for. */
export type UsedUnit = Use & Unit;

export interface LimitDecision {
  /** The first unit whose limit is exceeded; undefined if all were taken. */
  readonly exceeded: UsedUnit | undefined;
  /** Until the limit has room. */
  readonly retryMs: number;
  /** How long the client waits for its turn. */
  readonly pauseMs: number;
  /** A key whose value was no counter and is deleted, or empty. */
  readonly foreign: string;
  /** A sliding window already contained one of the units. */
  readonly isRepeat: boolean;
  /** By the clock of the store. */
  readonly time: number;
}

interface Event {
  readonly units: readonly UsedUnit[];
  readonly amount: number;
  /** Monotonic ms after which the answer is of no use. */
  readonly until: number;
  /** Nothing is taken after that time either. */
  readonly isStrict: boolean;
  readonly resolve: (answer: LimitDecision | string) => void;
}

export const LATE = 'the deadline has passed';
/** Steps at a time. With fewer, an event waits for others although the store could take it. */
const STEPS_MAX = 4;
/** Events of one step, so that it takes the store a few ms at most. */
const EVENTS_MAX = 50;

export class Taker {
  readonly #store: Store;
  readonly #clock: Clock;
  #waiting: Event[] = [];
  #steps = 0;
  /** The clock of the store minus ours, as of its last answer. */
  #storeAhead = Number.POSITIVE_INFINITY;
  /** Assumed until the store says otherwise. */
  #hasThrottle = true;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Resolves with the answer, or why there is none. */
  take(
    units: readonly UsedUnit[],
    amount: number,
    withinMs: number,
    isStrict: boolean,
  ): Promise<LimitDecision | string> {
    const until = this.#clock.monotonic() + withinMs;
    return new Promise((resolve) => {
      this.#waiting.push({ units, amount, until, isStrict, resolve });
      if (this.#steps < STEPS_MAX) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#steps += 1;
    while (this.#waiting.length > 0) {
      const now = this.#clock.monotonic();
      const next = this.#waiting.splice(0, EVENTS_MAX);
      const events = next.filter(({ until }) => until >= now);
      for (const { until, resolve } of next) if (until < now) resolve(LATE);
      if (events.length === 0) continue;
      const withinMs = Math.max(...events.map(({ until }) => until - now));
      await settledWithin(this.#clock, this.#ask(events, withinMs), withinMs);
    }
    this.#steps -= 1;
  }

  async #ask(events: readonly Event[], withinMs: number): Promise<void> {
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
      this.#storeAhead = Number(time) - this.#clock.monotonic();
      this.#hasThrottle = Number(hasThrottle) === 1;
      for (const [at, { units, resolve }] of events.entries()) {
        resolve(readAnswer(answers[at]!, units, Number(time)));
      }
    } catch (error) {
      for (const { resolve } of events) resolve(reasonOf(error));
    }
  }

  #argumentsOf({ units, amount, until, isStrict }: Event): (string | number)[] {
    const time = until + this.#storeAhead;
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

function readAnswer(
  answer: readonly unknown[],
  units: readonly UsedUnit[],
  time: number,
): LimitDecision | string {
  const [exceeded = 0, retryMs = 0, pauseMs = 0] = answer.slice(0, 3).map(Number);
  if (exceeded === -1) return LATE;
  return {
    exceeded: units[exceeded - 1],
    retryMs,
    pauseMs,
    foreign: String(answer[3]),
    isRepeat: Number(answer[4]) === 1,
    time,
  };
}
