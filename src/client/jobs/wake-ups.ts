// Waits for jobs in one blocking command for all callers of this process. An element in `wake`
// means that a worker should look. Whoever takes it looks, and the step that leases jobs puts it
// back for the next one. If a worker dies in between, the others look after a while.

import type { Clock } from '../../platform/clock.js';
import { writeEvenIfFull } from './full-store.js';
import { type JobStore, lookMsOf, type Waiter } from './store.js';

const PAUSE_MS = 200;
const BLOCK_MS_MIN = 10;

export class WakeUps {
  readonly #store: JobStore;
  readonly #key: string;
  readonly #clock: Clock;
  readonly #blockDelayMs: number;
  readonly #callers = new Set<() => void>();
  #waiter: Waiter | null = null;
  #watching = false;
  /** When there may be jobs without a wake-up, in monotonic time. */
  #dueAt = 0;
  /** When the blocking command times out, in monotonic time. */
  #blockedUntil = 0;

  constructor(store: JobStore, key: string, clock: Clock, blockDelayMs: number) {
    this.#store = store;
    this.#key = key;
    this.#clock = clock;
    this.#blockDelayMs = blockDelayMs;
  }

  /**
   * Resolves when the caller should look for jobs: after a wake-up, after about `dueMs`, after `ms`
   * or when `signal` is aborted.
   */
  wait(ms: number, dueMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.#dueAt = this.#clock.monotonic() + dueMs;
    if (signal?.aborted) return Promise.resolve();
    // A command that is already blocked keeps its timeout.
    const isBlockedTooLong = this.#watching && this.#dueAt + BLOCK_MS_MIN < this.#blockedUntil;
    const limitMs = isBlockedTooLong ? Math.min(ms, Math.max(dueMs, BLOCK_MS_MIN)) : ms;
    const delayMs = dueMs > 2 * this.#blockDelayMs ? this.#blockDelayMs : 0;
    return new Promise((resolve) => {
      const go = (): void => {
        timer.cancel();
        delay?.cancel();
        signal?.removeEventListener('abort', go);
        this.#callers.delete(go);
        resolve();
      };
      const timer = this.#clock.after(limitMs, go);
      const delay = delayMs > 0 ? this.#clock.after(delayMs, () => void this.#watch()) : null;
      signal?.addEventListener('abort', go);
      this.#callers.add(go);
      if (delay === null) void this.#watch();
    });
  }

  /** Lets one caller look for jobs now. False if none waits. */
  call(): boolean {
    const [go] = this.#callers;
    go?.();
    return go !== undefined;
  }

  /** Ends all waits. */
  close(): void {
    for (const go of this.#callers) go();
    this.#waiter?.close();
    this.#waiter = null;
  }

  async #watch(): Promise<void> {
    if (this.#watching) return;
    this.#watching = true;
    while (this.#callers.size > 0) {
      const woken = await this.#pop();
      const [next] = this.#callers;
      if (next !== undefined) next();
      else if (woken) await this.ring();
    }
    this.#watching = false;
  }

  async #pop(): Promise<boolean> {
    const dueMs = Math.max(this.#dueAt - this.#clock.monotonic(), BLOCK_MS_MIN);
    const ms = Math.min(dueMs, lookMsOf(this.#store));
    this.#blockedUntil = this.#clock.monotonic() + ms;
    try {
      this.#waiter ??= this.#store.openWaiter();
      return await this.#waiter.pop(this.#key, ms);
    } catch {
      // The caller looks, and gets the error.
      await new Promise<void>((resolve) => this.#clock.after(PAUSE_MS, resolve));
      return false;
    }
  }

  /** Wakes a worker of any process. Never rejects. */
  async ring(): Promise<void> {
    await writeEvenIfFull(this.#store, 'zadd', this.#key, 0, 1).catch(() => {});
  }
}
