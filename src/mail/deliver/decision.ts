// The one decision about a leased message: whether it is sent, waits or ends. It uses the settings
// and lists of now, not those of the message's arrival. docs/reference/delivery.md lists the same
// reasons in the same order.

import { ATTEMPTS_MAX, type QueuedMessage } from '../queue/queue.js';
import type { RetrySettings } from '../queue/retry.js';
import type { Deferral } from './scheduling/scheduler.js';

export interface MessageCircumstances {
  readonly ageMs: number;
  readonly isLoginHeld: boolean;
  /** What keeps the message from being offered. Undefined before the scheduler was asked. */
  readonly obstacle?: Pick<Deferral, 'pauseMs' | 'isOverBudget' | 'isThrottled'> | undefined;
}

export type MessageDecision =
  /** From an `overdueMs` of 0 on, this is the last attempt, which no pause holds up. */
  | { readonly is: 'send'; readonly overdueMs: number }
  /** Without an attempt, and for `ms` at most. The end of a pause releases the message earlier. */
  | { readonly is: 'wait'; readonly ms: number }
  /** `warn`: the sender gets a delay warning, and the message goes on waiting. */
  | { readonly is: 'hold' | 'discard' | 'warn' | 'expire' };

/** `message` lacks the recipients that have opted out. */
export function decide(
  { maxAgeMs, delayWarningMs }: RetrySettings,
  { facts, attempt }: QueuedMessage,
  { ageMs, isLoginHeld, obstacle }: MessageCircumstances,
): MessageDecision {
  // The job queue counts a hold or a warning as an attempt.
  const hasAttemptsLeft = attempt < ATTEMPTS_MAX;
  if (facts.envelope.to.length === 0) return { is: 'discard' };
  if (isLoginHeld) return { is: hasAttemptsLeft ? 'hold' : 'expire' };
  if (obstacle === undefined) return { is: 'send', overdueMs: ageMs - maxAgeMs };
  if (obstacle.pauseMs === 0) return { is: 'wait', ms: 0 };
  if (ageMs >= maxAgeMs) return { is: 'expire' };
  // Warm-up is planned, and would send a warning for each message of a mailing.
  const warns = delayWarningMs > 0 && !facts.isDelayTold && !obstacle.isOverBudget;
  const warningAgeMs = warns && hasAttemptsLeft ? delayWarningMs : Infinity;
  if (ageMs >= warningAgeMs) return { is: 'warn' };
  const dueMs = Math.ceil(Math.min(warningAgeMs, maxAgeMs) - ageMs);
  return { is: 'wait', ms: obstacle.isThrottled ? Math.min(obstacle.pauseMs, dueMs) : dueMs };
}
