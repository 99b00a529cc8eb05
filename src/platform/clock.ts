// Time and timers. The simulator has its own implementation.

import { uptime } from 'node:os';

export interface Timer {
  /** Does nothing after the timer fired. */
  cancel(): void;
}

export interface Clock {
  /** Wall clock in ms since 1970. May jump in both directions. */
  now(): number;
  /** Monotonic time in ms with fractions, from an arbitrary origin. */
  monotonic(): number;
  /**
   * Ms that the machine has slept, plus a constant: the monotonic clock stands still meanwhile.
   * Absent if that is not known.
   */
  slept?(): number;
  /** Calls `run` once after `ms`, or after 24 days if that is longer. */
  after(ms: number, run: () => void): Timer;
  /** Calls `run` every `ms`. */
  every(ms: number, run: () => void): Timer;
  /** Calls `run` after the event loop has read the input that is available now. */
  endOfTurn(run: () => void): void;
  /** Calls `run` right after the current code, before the event loop reads more input. */
  soon(run: () => void): void;
}

/** Node takes longer times for 1 ms. */
const TIMER_MAX = 2 ** 31 - 1;

function sleptMs(): number {
  try {
    // Of these two, only the first one goes on while the machine sleeps.
    return uptime() * 1000 - performance.now();
  } catch {
    // Some containers do not tell it.
    return 0;
  }
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  slept: sleptMs,
  after(ms, run) {
    // Node 24 prints a warning for a negative delay.
    const timer = setTimeout(run, Math.min(Math.max(ms, 0), TIMER_MAX));
    return { cancel: () => clearTimeout(timer) };
  },
  every(ms, run) {
    const timer = setInterval(run, ms);
    return { cancel: () => clearInterval(timer) };
  },
  endOfTurn(run) {
    setImmediate(run);
  },
  soon(run) {
    queueMicrotask(run);
  },
};
