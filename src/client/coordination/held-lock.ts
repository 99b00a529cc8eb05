// A lock that this process has acquired, and the time until which it can rely on it. That time
// counts from when a request was sent, because the store may have run the request at once.

import { OperationalError } from '../../base/errors.js';
import type { Clock } from '../../platform/time/clock.js';
import type { LockCalls, LockClaim } from './lock-calls.js';

/** Timers and the store's clock count whole milliseconds, so the work is aborted this early. */
const ABORT_MARGIN_MS = 2;

export class HeldLock {
  readonly token: string;
  readonly #calls: LockCalls;
  readonly #claim: LockClaim;
  readonly #clock: Clock;
  /** When the lock expires unless it is extended, in monotonic ms. */
  #until: number;
  #extensionCount = 0;
  #isReleased = false;
  /** For each extension in flight, the time until which its success would secure the lock. */
  readonly #pending = new Map<number, number>();
  #onShortened: () => void = () => {};

  constructor(calls: LockCalls, claim: LockClaim, clock: Clock, token: string, until: number) {
    this.token = token;
    this.#calls = calls;
    this.#claim = claim;
    this.#clock = clock;
    this.#until = until;
  }

  get remainingMs(): number {
    return this.#until - this.#clock.monotonic();
  }

  /** False if the lock is lost. True says nothing about `remainingMs` if the reply was late. */
  async extend(ms: number, withinMs?: number): Promise<boolean> {
    const until = this.#clock.monotonic() + ms;
    const extension = ++this.#extensionCount;
    // An extension can also shorten the lock, even if its reply is lost.
    for (const [earlier, time] of this.#pending) this.#pending.set(earlier, Math.min(time, until));
    this.#pending.set(extension, until);
    if (until < this.#until) {
      this.#until = until;
      this.#onShortened();
    }
    try {
      const isOurs = await this.#calls.extend(this.#claim, this.token, ms, extension, withinMs);
      if (isOurs) this.#until = Math.max(this.#until, this.#pending.get(extension)!);
      return isOurs;
    } finally {
      this.#pending.delete(extension);
    }
  }

  /** Throws if the lock was lost, or has expired while the event loop was blocked. */
  requireKept(lost: AbortSignal): void {
    if (!this.#isReleased && (lost.aborted || this.remainingMs <= 0)) throw this.#lostError();
  }

  release(): Promise<void> {
    this.#isReleased = true;
    return this.#calls.release(this.#claim, this.token);
  }

  /** Renews the lock periodically. Returns a function that stops the renewal. */
  keepRenewing(ttlMs: number, lost: AbortController): () => void {
    const clock = this.#clock;
    const check = (): void => {
      expiry.cancel();
      if (this.remainingMs <= ABORT_MARGIN_MS) lose();
      else expiry = clock.after(this.remainingMs - ABORT_MARGIN_MS, check);
    };
    let expiry = clock.after(this.remainingMs - ABORT_MARGIN_MS, check);
    this.#onShortened = check;
    let isRenewing = true;
    const renew = async (): Promise<void> => {
      // A failed renewal waits for the store, because the next one may come after the expiry.
      const retry = () => !isRenewing || this.extend(ttlMs, this.remainingMs);
      if (!(await this.extend(ttlMs).catch(retry))) lose();
    };
    // If both calls fail, the expiry decides.
    const renewal = clock.every(ttlMs / 3, () => void renew().catch(() => {}));
    const end = (): void => {
      isRenewing = false;
      this.#onShortened = () => {};
      renewal.cancel();
      expiry.cancel();
    };
    const lose = (): void => {
      end();
      lost.abort(this.#lostError());
    };
    return end;
  }

  #lostError(): OperationalError {
    return new OperationalError('E_LOCK', `the lock ${this.#claim.resource} is lost`);
  }
}
