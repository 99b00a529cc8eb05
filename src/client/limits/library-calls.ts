// How the RateLimiter library reaches a store of any kind. Calls are repeated in the background,
// without keeping the process alive. Once a caller has timed out, the store counts as down,
// and later callers do not wait until it answers again.

import type { Clock, Timer } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import { isTemporary, RETRY_MS_MIN, repeatCall } from '../calls/repeat.js';
import { withStoreTimeout } from '../calls/time-limit.js';
import type { Script } from '../jobs/lua.js';
import { clockOf, type JobStore, lifecycleOf, type StoreValue } from '../jobs/store.js';
import type { LimitCalls } from './limit-steps.js';

/** Some clients never settle a command whose connection was lost. */
const ATTEMPT_MS = 5_000;
/** A client that has ended may connect again, but the repeats must not last for ever. */
const REPEAT_MS_MAX = 3_600_000;
const UNCANCELLABLE: Timer = { cancel() {} };

export class LibraryCalls implements LimitCalls {
  /** Why the last attempt has failed. Undefined once the store has answered. */
  lastError: unknown;
  readonly #store: JobStore;
  readonly #clock: Clock;
  readonly #backgroundClock: Pick<Clock, 'monotonic' | 'after'>;
  readonly #stepPrefix: string;
  #pendingCalls = 0;
  #endedCalls = 0;
  /** Ends with the next call that ends. */
  #outage: { readonly ended: Promise<void>; readonly end: () => void } | null = null;

  constructor(store: JobStore, prefix: string) {
    const clock = clockOf(store);
    this.#store = store;
    this.#clock = clock;
    this.#stepPrefix = `${prefix}_step:`;
    this.#backgroundClock = {
      monotonic: () => clock.monotonic(),
      after(ms, run) {
        if (clock.inBackground === undefined) return clock.after(ms, run);
        clock.inBackground(ms, run);
        return UNCANCELLABLE;
      },
    };
  }

  stepPrefix(): string {
    return this.#stepPrefix;
  }

  async script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
    ms: number,
  ): Promise<unknown> {
    const rule = {
      deadline: this.#clock.monotonic() + Math.min(ms, REPEAT_MS_MAX),
      firstPauseMs: RETRY_MS_MIN,
      noteFailure: (error: unknown) => {
        this.lastError = error;
        return isTemporary(error) && !lifecycleOf(this.#store).isClosed;
      },
      waitForStore: () => null,
      finalError: (lastError: unknown) => lastError,
    };
    const attempt = (): Promise<unknown> =>
      withStoreTimeout(this.#clock, ATTEMPT_MS, this.#store.script(script, keys, args, 0));
    this.#pendingCalls += 1;
    try {
      return await repeatCall(this.#backgroundClock, rule, attempt);
    } finally {
      this.lastError = undefined;
      this.#pendingCalls -= 1;
      this.#endedCalls += 1;
      this.#outage?.end();
      this.#outage = null;
    }
  }

  async waitFor(work: Promise<unknown>, withinMs = ATTEMPT_MS): Promise<boolean> {
    // Even then the caller waits for a turn, or a loop of checks would never let the store answer.
    if (this.#outage !== null) return this.#settlesInThisTurn(work);
    const endedBefore = this.#endedCalls;
    if (await settledWithin(this.#clock, work, withinMs)) return true;
    // If this process was busy, the answer may be waiting in the socket.
    const isAnswered = await this.#settlesInThisTurn(work);
    if (this.#endedCalls === endedBefore && this.#pendingCalls > 0) this.#beginOutage();
    return isAnswered;
  }

  async afterOutage(): Promise<void> {
    await this.#outage?.ended;
  }

  #settlesInThisTurn(work: Promise<unknown>): Promise<boolean> {
    return new Promise((resolve) => {
      void work.then(() => resolve(true));
      this.#clock.endOfTurn(() => resolve(false));
    });
  }

  #beginOutage(): void {
    if (this.#outage !== null) return;
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => (end = resolve));
    this.#outage = { ended, end };
  }
}
