// The clock of one simulated process: drift, offset and steps of its wall clock, and timers as
// events. Within one event each reading of the clock advances it a little, so that code which loops
// until a deadline terminates.

import type { Clock, Timer } from '../../../src/platform/time/clock.js';
import { type Actor, type Events, expectMicrotasks, type SimEvent } from './events.js';

/** Wall clock at the start of a simulation, ms since 1970. */
export const EPOCH = 1_700_000_000_000;

/**
 * Microseconds between handling the available input and running what was deferred to the end of the
 * turn.
 */
const END_OF_TURN_MICROS = 20;

export interface ClockFaults {
  /** Simulated microseconds per microsecond of this clock: at 1.05 the clock is slow. */
  readonly rate: number;
  /** Ms by which the wall clock is ahead. Changes when an operator or NTP steps it. */
  offset: number;
  /** Speed of the wall clock relative to the monotonic clock. */
  wallSpeed: number;
  /** Microseconds by which each reading advances the clock. */
  readingCost: number;
}

const queue = queueMicrotask;

export class SimClock implements Clock {
  readonly #events: Events;
  readonly #actor: Actor;
  readonly #faults: ClockFaults;
  /** Microseconds by which readings have advanced the clock in this event. */
  #skew = 0;
  #skewedAt = -1;
  #last = 0;
  /** Microseconds that have passed outside of readings, which stand for the process's work. */
  #idle = 0;

  constructor(events: Events, actor: Actor, faults: ClockFaults) {
    this.#events = events;
    this.#actor = actor;
    this.#faults = faults;
  }

  now(): number {
    const { offset, wallSpeed } = this.#faults;
    return EPOCH + Math.floor((this.#read() / 1000) * wallSpeed + offset);
  }

  monotonic(): number {
    return this.#read() / 1000;
  }

  idle(): number {
    this.#read();
    return this.#idle / 1000;
  }

  after(ms: number, run: () => void): Timer {
    const event = this.#events.schedule(this.#wait(ms), this.#actor, run);
    return new SimTimer(event);
  }

  every(ms: number, run: () => void): Timer {
    return new SimInterval(this.#events, this.#actor, this.#wait(Math.max(1, ms)), run);
  }

  endOfTurn(run: () => void): void {
    this.#events.schedule(END_OF_TURN_MICROS, this.#actor, run);
  }

  soon(run: () => void): void {
    expectMicrotasks();
    queue(run);
  }

  /** Microseconds on this clock. */
  #read(): number {
    const { now } = this.#events;
    if (this.#skewedAt !== now) {
      this.#skewedAt = now;
      this.#skew = 0;
    }
    this.#skew += this.#faults.readingCost;
    this.#idle += Math.max(0, now / this.#faults.rate - this.#last);
    this.#last = Math.max(this.#last, now / this.#faults.rate + this.#skew);
    return this.#last;
  }

  #wait(ms: number): number {
    return ms * 1000 * this.#faults.rate;
  }
}

class SimTimer implements Timer {
  readonly #event: SimEvent;

  constructor(event: SimEvent) {
    this.#event = event;
  }

  cancel(): void {
    this.#event.run = null;
  }
}

class SimInterval implements Timer {
  readonly #events: Events;
  readonly #actor: Actor;
  readonly #wait: number;
  readonly #run: () => void;
  #event: SimEvent;

  constructor(events: Events, actor: Actor, wait: number, run: () => void) {
    this.#events = events;
    this.#actor = actor;
    this.#wait = wait;
    this.#run = run;
    this.#event = events.schedule(wait, actor, this.#fire);
  }

  cancel(): void {
    this.#event.run = null;
  }

  readonly #fire = (): void => {
    this.#event = this.#events.schedule(this.#wait, this.#actor, this.#fire);
    this.#run();
  };
}
