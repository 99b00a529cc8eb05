// The retry loop of all store calls. A CallRule says for how long a call is repeated: a library's
// fixed time limit (time-limit.ts), or the call policy of a mail program.

import { nextBackoffMs } from '../../base/backoff.js';
import { classifyReply, isErrorReply } from '../../base/error-replies.js';
import type { Clock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';

export const RETRY_MS_MIN = 25;
const RETRY_MS_MAX = 200;

/** The limits of one call. */
export interface CallRule {
  /** No attempt is repeated after this monotonic time. A failure may postpone it. */
  readonly deadline: number;
  /** The pause before the first repeat. Later pauses back off exponentially. */
  readonly firstPauseMs: number;
  /** Called for each failed attempt. False if a repeat cannot help. */
  noteFailure(error: unknown, sentAt: number): boolean;
  /** Called before each attempt. Null to send at once; resolves with false to give up. */
  waitForStore(isRepeat: boolean): Promise<boolean> | null;
  /** The error with which the call gives up. */
  finalError(lastError: unknown): unknown;
}

export function nextRetryMs(lastMs: number): number {
  return nextBackoffMs(lastMs, RETRY_MS_MIN, RETRY_MS_MAX);
}

/** True for connection failures and for replies that a retry of an idempotent call may resolve. */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) {
    return false;
  }
  return !isErrorReply(error) || classifyReply(error) !== 'permanent';
}

/** The call must be safe to run twice, unless `rule` allows no repeat. */
export async function repeatCall<T>(
  clock: Pick<Clock, 'monotonic' | 'after'>,
  rule: CallRule,
  send: () => Promise<T>,
): Promise<T> {
  let lastError: unknown;
  for (let pauseMs = rule.firstPauseMs, isRepeat = false; ; isRepeat = true) {
    const storeIsBack = rule.waitForStore(isRepeat);
    if (storeIsBack !== null && !(await storeIsBack)) throw rule.finalError(lastError);
    const sentAt = clock.monotonic();
    try {
      return await send();
    } catch (error) {
      if (!rule.noteFailure(error, sentAt)) throw error;
      lastError = error;
    }
    if (clock.monotonic() + pauseMs >= rule.deadline) throw rule.finalError(lastError);
    if (pauseMs > 0) await pause(clock, pauseMs);
    pauseMs = nextRetryMs(pauseMs);
  }
}
