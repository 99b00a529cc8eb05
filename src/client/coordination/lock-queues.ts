// The callers that wait for each lock through one store connection. Each poll is a write, so only
// the caller with the lowest ticket polls. The others let their places in the store expire, and
// restore them with their tickets when they become the first (lua/lock.lua).

import type { LockWaiter } from './lock-waiter.js';

interface QueuedWaiter {
  readonly waiter: LockWaiter;
  readonly ticket: number;
}

export class LockQueues {
  /** By the lock's key, in the order of the tickets. No queue is empty. */
  readonly #queues = new Map<string, QueuedWaiter[]>();
  readonly #queued = new Set<LockWaiter>();

  first(key: string): LockWaiter | undefined {
    return this.#queues.get(key)?.[0]?.waiter;
  }

  /** Does nothing if the waiter is already queued. */
  add(key: string, waiter: LockWaiter, ticket: number): void {
    if (this.#queued.has(waiter)) return;
    this.#queued.add(waiter);
    const queue = this.#queues.getOrInsertComputed(key, () => []);
    const previous = queue.findLastIndex((each) => each.ticket <= ticket);
    queue.splice(previous + 1, 0, { waiter, ticket });
  }

  /** If the waiter was the first, the next one starts to poll. */
  remove(key: string, waiter: LockWaiter): void {
    if (!this.#queued.delete(waiter)) return;
    const queue = this.#queues.get(key)!;
    const at = queue.findIndex((each) => each.waiter === waiter);
    queue.splice(at, 1);
    if (queue.length === 0) this.#queues.delete(key);
    else if (at === 0) queue[0]!.waiter.wake();
  }

  /** Empties the queue, and rejects the waits of the callers that have no call in flight. */
  failIdle(key: string, error: unknown): void {
    for (const { waiter } of this.#queues.get(key) ?? []) {
      this.#queued.delete(waiter);
      waiter.fail(error);
    }
    this.#queues.delete(key);
  }
}
