// Waiting with a time limit.

import type { Clock, Timer } from './clock.js';

/** True if `work` resolves or rejects within `ms`. */
export function settledWithin(clock: Clock, work: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(ms, () => resolve(false));
    const finish = (): void => {
      timer.cancel();
      resolve(true);
    };
    work.then(finish, finish);
  });
}

interface SharedTimeout {
  /** In monotonic ms. */
  readonly endsAt: number;
  readonly timer: Timer;
  readonly waits: ((isSettled: boolean) => void)[];
  pending: number;
}

/** settledWithin() for a hot path: consecutive waits that end in the same ms share one timer. */
export class SharedTimeouts {
  readonly #clock: Clock;
  #latest: SharedTimeout | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `now` is the monotonic time. */
  settledWithin(work: Promise<unknown>, ms: number, now: number): Promise<boolean> {
    const latest = this.#latest;
    const fits = latest !== null && Math.abs(now + ms - latest.endsAt) < 1;
    const timeout = fits ? latest : this.#start(ms, now);
    return new Promise((resolve) => {
      const finish = (): void => {
        timeout.pending -= 1;
        if (timeout.pending === 0) this.#end(timeout);
        resolve(true);
      };
      timeout.pending += 1;
      timeout.waits.push(resolve);
      work.then(finish, finish);
    });
  }

  #start(ms: number, now: number): SharedTimeout {
    const timer = this.#clock.after(ms, () => {
      this.#end(timeout);
      for (const resolve of timeout.waits) resolve(false);
    });
    const timeout: SharedTimeout = { endsAt: now + ms, timer, waits: [], pending: 0 };
    this.#latest = timeout;
    return timeout;
  }

  #end(timeout: SharedTimeout): void {
    timeout.timer.cancel();
    if (this.#latest === timeout) this.#latest = null;
  }
}

/** Rejects as soon as `signal` is aborted, without cancelling `work`. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason);
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', stop));
  });
}

export function pause(clock: Pick<Clock, 'after'>, ms: number): Promise<void> {
  return new Promise((resolve) => {
    clock.after(ms, resolve);
  });
}

/** Rejects if `work` has not settled after `ms`. */
export function within<T>(
  clock: Clock,
  work: Promise<T>,
  ms: number,
  late = (): Error => new Error('no answer in time'),
): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(Math.max(0, ms), () => reject(late()));
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
