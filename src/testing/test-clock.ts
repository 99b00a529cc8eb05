// A fake clock that tests advance manually.

import { Heap } from '../base/collections/heap.js';
import { argumentError, requireNumber } from '../base/library/options.js';
import { libraryClock } from '../client/platform/library-clock.js';
import type { Clock, Timer } from '../platform/time/clock.js';

interface FakeTimer {
  readonly at: number;
  /** Breaks ties, so that timers with the same deadline fire in creation order. */
  readonly order: number;
  readonly run: () => void;
  cancelled: boolean;
}

/** Pending work counts as settled after this many event loop turns that schedule nothing. */
const QUIET_TURNS = 6;

export class TestClock implements Clock {
  readonly #timers = new Heap<FakeTimer>(
    (a, b) => a.at < b.at || (a.at === b.at && a.order < b.order),
  );
  #now: number;
  #nextId = 0;
  /** Counts scheduled timers and callbacks, to detect activity. */
  #scheduledCount = 0;

  /** `now` is the start time in Unix ms. Default: 2030-01-01T00:00:00Z */
  constructor(now = 1_893_456_000_000) {
    if (!Number.isFinite(now)) {
      throw argumentError('E_CONFIG', 'new TestClock(now)', now, 'a time in Unix ms');
    }
    this.#now = Math.ceil(now);
  }

  now(): number {
    return Math.floor(this.#now);
  }

  monotonic(): number {
    return this.#now;
  }

  after(ms: number, run: () => void): Timer {
    this.#scheduledCount += 1;
    const alarm = { at: this.#now + Math.max(0, ms), order: this.#nextId++, run, cancelled: false };
    this.#timers.push(alarm);
    return {
      cancel: () => {
        alarm.cancelled = true;
      },
    };
  }

  every(ms: number, run: () => void): Timer {
    let timer: Timer;
    const fire = (): void => {
      timer = this.after(Math.max(1, ms), fire);
      run();
    };
    timer = this.after(Math.max(1, ms), fire);
    return { cancel: () => timer.cancel() };
  }

  endOfTurn(run: () => void): void {
    this.#scheduledCount += 1;
    libraryClock.endOfTurn(run);
  }

  soon(run: () => void): void {
    libraryClock.soon(run);
  }

  /**
   * Advances the clock, firing due timers in order. After each timer it lets the resulting promises
   * settle, but does not wait for real I/O or timers outside this clock.
   */
  async advance(ms: number): Promise<void> {
    const end = this.#now + requireNumber('E_CONFIG', 'advance(ms)', ms);
    await this.#settle();
    for (let next = this.#popDueTimer(end); next !== null; next = this.#popDueTimer(end)) {
      this.#now = Math.max(this.#now, next.at);
      next.run();
      await this.#settle();
    }
    this.#now = end;
  }

  /** Removes and returns the next timer that is due by `end`. */
  #popDueTimer(end: number): FakeTimer | null {
    for (let first = this.#timers.peek(); first !== undefined; first = this.#timers.peek()) {
      if (!first.cancelled && first.at > end) return null;
      this.#timers.pop();
      if (!first.cancelled) return first;
    }
    return null;
  }

  async #settle(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet += 1) {
      const before = this.#scheduledCount;
      await new Promise<void>((resolve) => libraryClock.endOfTurn(resolve));
      if (this.#scheduledCount !== before) quiet = 0;
    }
  }
}
