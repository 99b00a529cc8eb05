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
  /** Total ms spent in system suspend, plus a constant offset. monotonic() excludes this time. */
  slept?(): number;
  /** Total ms that the event loop has waited for input. Without it, all time counts as idle. */
  idle?(): number;
  /** Calls `run` once after `ms`, which is capped at about 24 days. */
  after(ms: number, run: () => void): Timer;
  /** Like after(), but the timer does not keep the process alive. */
  inBackground?(ms: number, run: () => void): void;
  /**
   * Calls `run` every `ms`. All `shared` timers with the same interval fire together, which saves
   * an idle process wake-ups. Their first call may therefore come early.
   */
  every(ms: number, run: () => void, phase?: 'shared'): Timer;
  /** Calls `run` after the event loop has read the input that is available now. */
  endOfTurn(run: () => void): void;
  /** Calls `run` right after the current code, before the event loop reads more input. */
  soon(run: () => void): void;
}

/** Node's maximum timer delay. A longer delay overflows and fires after 1 ms. */
export const TIMER_MS_MAX = 2 ** 31 - 1;
const RESOLVED = Promise.resolve();

function suspendedMs(): number {
  try {
    // uptime() includes suspended time, but performance.now() does not.
    return uptime() * 1000 - performance.now();
  } catch {
    // uptime() is unavailable in some containers.
    return 0;
  }
}

const sharedIntervals = new Map<number, { timer: NodeJS.Timeout; runs: Set<() => void> }>();

function joinSharedInterval(ms: number, run: () => void): Timer {
  const shared = sharedIntervals.get(ms) ?? {
    runs: new Set<() => void>(),
    timer: setInterval((): void => {
      for (const each of shared.runs) each();
    }, ms),
  };
  sharedIntervals.set(ms, shared);
  shared.runs.add(run);
  return {
    cancel() {
      if (!shared.runs.delete(run) || shared.runs.size > 0) return;
      clearInterval(shared.timer);
      sharedIntervals.delete(ms);
    },
  };
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  slept: suspendedMs,
  idle: () => performance.nodeTiming.idleTime,
  after(ms, run) {
    // Node prints a warning for a negative delay.
    const timer = setTimeout(run, Math.min(Math.max(ms, 0), TIMER_MS_MAX));
    return { cancel: () => clearTimeout(timer) };
  },
  inBackground(ms, run) {
    setTimeout(run, ms).unref();
  },
  every(ms, run, phase) {
    if (phase === 'shared') return joinSharedInterval(ms, run);
    const timer = setInterval(run, ms);
    return { cancel: () => clearInterval(timer) };
  },
  endOfTurn(run) {
    setImmediate(run);
  },
  soon(run) {
    // queueMicrotask would allocate an AsyncResource.
    void RESOLVED.then(run);
  },
};
