// The fixed time limits that the job and coordination libraries promise for their store calls.

import { OperationalError } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import { within } from '../../platform/deadline.js';
import { type CallRule, isTemporary, RETRY_MS_MIN, repeatCall } from './repeat.js';

const lateReplies = new WeakMap<object, Promise<unknown>>();

/** Adds a timeout, because clients may queue commands indefinitely while the store is down. */
export function withStoreTimeout<T>(clock: Clock, ms: number, asked: Promise<T>): Promise<T> {
  return within(clock, asked, ms, () => {
    const text = `no answer from the store within ${Math.ceil(ms)} ms`;
    const error = new OperationalError('E_STORE_TIMEOUT', text);
    lateReplies.set(error, asked);
    return error;
  });
}

/** If `error` is such a timeout, calls `listener` once the client has run the command after all. */
export function onLateReply(error: unknown, listener: (reply: unknown) => void): void {
  if (error instanceof OperationalError) lateReplies.get(error)?.then(listener, () => {});
}

/**
 * Repeats a call after temporary errors for up to `ms`, and then rejects with the last one.
 * `waitForStore` is called before each repeat, and can delay or prevent it.
 */
export function repeatFor<T>(
  clock: Clock,
  ms: number,
  send: () => Promise<T>,
  waitForStore?: (leftMs: number) => Promise<boolean>,
): Promise<T> {
  const deadline = clock.monotonic() + ms;
  const rule: CallRule = {
    deadline,
    firstPauseMs: RETRY_MS_MIN,
    noteFailure: isTemporary,
    waitForStore: (isRepeat) =>
      isRepeat && waitForStore !== undefined ? waitForStore(deadline - clock.monotonic()) : null,
    finalError: (lastError) => lastError,
  };
  return repeatCall(clock, rule, send);
}
