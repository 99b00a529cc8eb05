// Controls whether timers keep the process alive, and reports when nothing else does.

import { type Clock, systemClock, TIMER_MS_MAX, type Timer } from '../../platform/time/clock.js';

/** Timers that are referenced and unreferenced together. */
export class TimerGroup {
  readonly #timers = new Set<NodeJS.Timeout>();
  #keepsAlive = true;

  /** A clock whose timers join this group. A simulated clock is returned as it is. */
  adopt(clock: Clock): Clock {
    if (clock.after !== systemClock.after) return clock;
    return {
      ...clock,
      after: (ms, run) => {
        const fire = (): void => {
          this.#timers.delete(timer);
          run();
        };
        const timer = setTimeout(fire, Math.min(Math.max(ms, 0), TIMER_MS_MAX));
        return this.#add(timer, clearTimeout);
      },
      every: (ms, run, phase) =>
        phase === 'shared'
          ? clock.every(ms, run, phase)
          : this.#add(setInterval(run, ms), clearInterval),
    };
  }

  /** Applies to running and future timers. */
  keepAlive(keepsAlive: boolean): void {
    this.#keepsAlive = keepsAlive;
    for (const timer of this.#timers) this.#applyTo(timer);
  }

  #add(timer: NodeJS.Timeout, clear: (timer: NodeJS.Timeout) => void): Timer {
    this.#timers.add(timer);
    if (!this.#keepsAlive) this.#applyTo(timer);
    return {
      cancel: () => {
        this.#timers.delete(timer);
        clear(timer);
      },
    };
  }

  /** In jsdom, and with some fake timers, a timer is only a number. */
  #applyTo(timer: NodeJS.Timeout): void {
    if (this.#keepsAlive) timer.ref?.();
    else timer.unref?.();
  }
}

/** Calls `listener` once, when the event loop has run empty. Adding it again has no effect. */
export function onceBeforeExit(listener: () => void): void {
  process.off('beforeExit', listener).once('beforeExit', listener);
}
