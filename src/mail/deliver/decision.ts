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

/** What may become of mail that is not delivered now, whether or not it was tried. */
export interface MessageProspect {
  /** The time until queue.max_age; negative after it. */
  readonly leftMs: number;
  /** Why the message expires; null if it may wait. */
  readonly ending: string | null;
  /** The job queue counts a hold or a warning as an attempt. */
  readonly hasAttemptsLeft: boolean;
  /** The message waits for `queue release`, whatever its age. */
  readonly isHeld: boolean;
  /** The time until the delay warning; Infinity if the sender gets none. */
  readonly warningInMs: number;
}

export const NO_ATTEMPTS_LEFT = 'no attempts left';
export const TOO_OLD = 'too old for another attempt';

export function prospectOf(
  { maxAgeMs, delayWarningMs }: RetrySettings,
  { facts, attempt }: Pick<QueuedMessage, 'facts' | 'attempt'>,
  { ageMs, isLoginHeld }: MessageCircumstances,
): MessageProspect {
  const leftMs = maxAgeMs - ageMs;
  const hasAttemptsLeft = attempt < ATTEMPTS_MAX;
  const warns = delayWarningMs > 0 && !facts.isDelayTold && hasAttemptsLeft;
  return {
    leftMs,
    ending: leftMs > 0 ? null : TOO_OLD,
    hasAttemptsLeft,
    isHeld: isLoginHeld && hasAttemptsLeft,
    warningInMs: warns ? delayWarningMs - ageMs : Infinity,
  };
}

/** `message` lacks the recipients that have opted out. */
export function decide(
  settings: RetrySettings,
  message: QueuedMessage,
  circumstances: MessageCircumstances,
): MessageDecision {
  const { isLoginHeld, obstacle } = circumstances;
  const { leftMs, ending, isHeld, warningInMs } = prospectOf(settings, message, circumstances);
  if (message.facts.envelope.to.length === 0) return { is: 'discard' };
  if (isLoginHeld) return { is: isHeld ? 'hold' : 'expire' };
  if (obstacle === undefined) return { is: 'send', overdueMs: -leftMs };
  if (obstacle.pauseMs === 0) return { is: 'wait', ms: 0 };
  if (ending !== null) return { is: 'expire' };
  // Warm-up is planned, and would send a warning for each message of a mailing.
  const warnsInMs = obstacle.isOverBudget ? Infinity : warningInMs;
  if (warnsInMs <= 0) return { is: 'warn' };
  const dueMs = Math.ceil(Math.min(warnsInMs, leftMs));
  return { is: 'wait', ms: obstacle.isThrottled ? Math.min(obstacle.pauseMs, dueMs) : dueMs };
}

/**
 * The delay after a temporary failure, or the reason for giving up. The last attempt happens at the
 * maximum age. `scheduledMs` is null at the end of the retry schedule.
 */
export function planRetry(
  { leftMs, ending }: MessageProspect,
  scheduledMs: number | null,
): number | string {
  if (ending !== null) return ending;
  return scheduledMs === null ? NO_ATTEMPTS_LEFT : Math.min(scheduledMs, Math.ceil(leftMs));
}
