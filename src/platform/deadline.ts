// Waiting with a time limit.

import type { Clock } from './clock.js';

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
