// Waits for jobs with one blocking command, shared by all callers in this process. The worker that
// pops the member of `wake` tries to lease jobs, and the lease script adds the member again for the
// next worker. If a worker crashes in between, the other workers fall back to polling.

import type { Clock } from '../../platform/time/clock.js';
import { writeEvenIfFull } from './full-store.js';
import type { QueueKeys } from './keys.js';
import { type JobStore, pollIntervalMs, type Waiter } from './store.js';

const RETRY_DELAY_MS = 200;
const BLOCK_MS_MIN = 10;

export class WakeUps {
  readonly #store: JobStore;
  readonly #wakeKey: string;
  /** If none of these keys exists, the lease script has nothing to do. */
  readonly #workKeys: readonly string[];
  readonly #clock: Clock;
  readonly #blockDelayMs: number;
  readonly #wakeCallbacks = new Set<() => void>();
  #blockingConnection: Waiter | null = null;
  #isWatching = false;
  /** When to poll for due jobs if no wake-up arrives, in monotonic ms. */
  #dueAt = 0;
  /** When the blocking command times out, in monotonic time. */
  #blockedUntil = 0;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock, blockDelayMs: number) {
    this.#store = store;
    this.#wakeKey = keys.named('wake');
    this.#workKeys = (['turns', 'leased', 'delayed', 'held'] as const).map((name) =>
      keys.named(name),
    );
    this.#clock = clock;
    this.#blockDelayMs = blockDelayMs;
  }

  /** Resolves on a wake-up, when a job is due in `dueMs`, after the timeout `ms`, or on abort. */
  wait(ms: number, dueMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.#dueAt = this.#clock.monotonic() + dueMs;
    if (signal?.aborted) return Promise.resolve();
    // A command that is already blocked keeps its timeout.
    const isBlockedTooLong = this.#isWatching && this.#dueAt + BLOCK_MS_MIN < this.#blockedUntil;
    const limitMs = isBlockedTooLong ? Math.min(ms, Math.max(dueMs, BLOCK_MS_MIN)) : ms;
    const delayMs = dueMs > 2 * this.#blockDelayMs ? this.#blockDelayMs : 0;
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        delay?.cancel();
        signal?.removeEventListener('abort', wake);
        this.#wakeCallbacks.delete(wake);
        resolve();
      };
      const timer = this.#clock.after(limitMs, wake);
      const delay = delayMs > 0 ? this.#clock.after(delayMs, () => void this.#watchLoop()) : null;
      signal?.addEventListener('abort', wake);
      this.#wakeCallbacks.add(wake);
      if (delay === null) void this.#watchLoop();
    });
  }

  /** Wakes one caller in this process. Returns false if no caller is waiting. */
  call(): boolean {
    const [wake] = this.#wakeCallbacks;
    wake?.();
    return wake !== undefined;
  }

  /** Wakes all callers and closes the connection. */
  close(): void {
    for (const wake of this.#wakeCallbacks) wake();
    this.#blockingConnection?.close();
    this.#blockingConnection = null;
  }

  async #watchLoop(): Promise<void> {
    if (this.#isWatching) return;
    this.#isWatching = true;
    while (this.#wakeCallbacks.size > 0) {
      const result = await this.#blockForWakeUp();
      if (result === 'idle') continue;
      const [next] = this.#wakeCallbacks;
      if (next !== undefined) next();
      else if (result === 'woken') await this.ring();
    }
    this.#isWatching = false;
  }

  async #blockForWakeUp(): Promise<'woken' | 'poll' | 'idle'> {
    const dueMs = Math.max(this.#dueAt - this.#clock.monotonic(), BLOCK_MS_MIN);
    const ms = Math.min(dueMs, pollIntervalMs(this.#store));
    this.#blockedUntil = this.#clock.monotonic() + ms;
    try {
      this.#blockingConnection ??= this.#store.openWaiter();
      if (await this.#blockingConnection.pop(this.#wakeKey, ms)) return 'woken';
      if (ms === dueMs || this.#wakeCallbacks.size === 0) return 'poll';
      // Polling an empty queue with the lease script would cost a log entry and its fsyncs.
      return Number(await this.#store.command('exists', ...this.#workKeys)) === 0 ? 'idle' : 'poll';
    } catch {
      // The caller's next lease request reports the error.
      await new Promise<void>((resolve) => this.#clock.after(RETRY_DELAY_MS, resolve));
      return 'poll';
    }
  }

  /** Wakes a worker of any process. Never rejects. */
  async ring(): Promise<void> {
    await writeEvenIfFull(this.#store, 'zadd', this.#wakeKey, 0, 1).catch(() => {});
  }
}
