// A clock that a test moves.

import { Heap } from '../base/heap.js';
import { type Clock, systemClock, type Timer } from '../platform/clock.js';

interface Alarm {
  readonly at: number;
  /** Alarms of the same time ring in the order in which they were set. */
  readonly order: number;
  readonly run: () => void;
  cancelled: boolean;
}

/**
 * So many turns without a new alarm or turn: what has begun waits for the time, or for the test.
 */
const QUIET_TURNS = 6;

export class TestClock implements Clock {
  readonly #alarms = new Heap<Alarm>((a, b) => a.at < b.at || (a.at === b.at && a.order < b.order));
  #now: number;
  #order = 0;
  /** Calls of this clock that begin something. */
  #begun = 0;

  /** `now`: ms since 1970; the start of the year 2030 by default. */
  constructor(now = 1_893_456_000_000) {
    this.#now = now;
  }

  now(): number {
    return this.#now;
  }

  monotonic(): number {
    return this.#now;
  }

  after(ms: number, run: () => void): Timer {
    this.#begun += 1;
    const alarm = { at: this.#now + Math.max(0, ms), order: this.#order++, run, cancelled: false };
    this.#alarms.push(alarm);
    return {
      cancel: () => {
        alarm.cancelled = true;
      },
    };
  }

  every(ms: number, run: () => void): Timer {
    let timer: Timer;
    const ring = (): void => {
      timer = this.after(Math.max(1, ms), ring);
      run();
    };
    timer = this.after(Math.max(1, ms), ring);
    return { cancel: () => timer.cancel() };
  }

  endOfTurn(run: () => void): void {
    this.#begun += 1;
    systemClock.endOfTurn(run);
  }

  soon(run: () => void): void {
    systemClock.soon(run);
  }

  /**
   * Moves the time forward. Everything that is due rings at its time and in order, and what it
   * begins goes on as far as it can without waiting for files, sockets or other timers.
   */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await this.#settle();
    for (let next = this.#next(end); next !== null; next = this.#next(end)) {
      this.#now = Math.max(this.#now, next.at);
      next.run();
      await this.#settle();
    }
    this.#now = end;
  }

  /** Takes the next alarm until `end`. */
  #next(end: number): Alarm | null {
    for (let first = this.#alarms.peek(); first !== undefined; first = this.#alarms.peek()) {
      if (!first.cancelled && first.at > end) return null;
      this.#alarms.pop();
      if (!first.cancelled) return first;
    }
    return null;
  }

  async #settle(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet += 1) {
      const before = this.#begun;
      await new Promise<void>((resolve) => systemClock.endOfTurn(resolve));
      if (this.#begun !== before) quiet = 0;
    }
  }
}
