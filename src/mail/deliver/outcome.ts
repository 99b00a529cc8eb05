// Classifies each recipient of an attempt as delivered, deferred or permanently failed.

import { assert } from '../../base/assert.js';
import type { MessageFacts, QueuedMessage } from '../queue/queue.js';
import { type RetryProgress, type RetrySettings, retryDelayMs, roundOf } from '../queue/retry.js';
import { causeOf, type ReplyCause } from '../reply-causes.js';
import {
  type MessageDecision,
  type MessageProspect,
  NO_ATTEMPTS_LEFT,
  planRetry,
  prospectOf,
  TOO_OLD,
} from './decision.js';
import { isRejected, type RecipientRefusal } from './replies/refusal.js';
import type { SendResult } from './smtp/sending.js';

export interface DeliveryOutcome {
  readonly delivered: readonly string[];
  /** The server's reply to the data; empty if no recipient was delivered. */
  readonly reply: string;
  readonly replies?: ReadonlyMap<string, string> | undefined;
  /** True if the accepting server supports DSN and takes over notifying the sender. */
  readonly notifies: boolean;
  readonly deferred: readonly RecipientRefusal[];
  /** True if the deferred recipients wait for an operator instead of a retry. */
  readonly isHeld?: boolean;
  /** True if a delay warning is due and has not been sent yet. */
  readonly isLate: boolean;
  readonly failed: readonly RecipientRefusal[];
  /** Time until the next attempt for the deferred recipients. */
  readonly delayMs: number;
  readonly progress: RetryProgress;
  /** The last failure of this attempt; empty if there was none. */
  readonly reason: string;
}

export interface AttemptTimes {
  readonly number: number;
  readonly startedAt: number;
  readonly now: number;
  /** The login was disabled with `--hold` during the attempt. */
  readonly isLoginHeld?: boolean;
}

/** A last attempt that failed because of the store is repeated after this long. */
const STORE_FAULT_RETRY_MS = 300_000;
/** The refusals that an operator can cure without changing the message. */
const HELD_CAUSES = {
  sender: 'sender',
  account: 'account',
  relay: 'relay access',
  client: 'client address',
} as const satisfies Record<string, ReplyCause>;

export interface OutcomeSettings extends RetrySettings {
  /** Hold own mail that a smarthost refuses for its sender, account or client address. */
  readonly holdsRefused?: boolean;
  /** Default: all. */
  readonly holdCauses?: readonly (keyof typeof HELD_CAUSES)[];
}

export function outcomeOf(
  settings: OutcomeSettings,
  message: QueuedMessage,
  attempt: AttemptTimes,
  result: SendResult,
  random: () => number,
): DeliveryOutcome {
  const outcome = outcomeWithHolds(settings, message, attempt, result, random);
  assertOneOutcomeEach(message.facts.envelope.to, outcome);
  assert(
    outcome.deferred.length === 0 || outcome.isHeld || outcome.delayMs > 0,
    'a retry has a delay',
  );
  return outcome;
}

/** The outcome of a decision that needs no attempt (decision.ts). It keeps the retry schedule. */
export function untriedOutcome(
  { facts, attempt }: QueuedMessage,
  decision: MessageDecision['is'],
  { refused }: SendResult,
): DeliveryOutcome {
  const { dueAt = 0, early = 0 } = facts.progress ?? {};
  const reason = refused[0]?.reason ?? '';
  const expires = decision === 'expire';
  return {
    delivered: [],
    reply: '',
    notifies: false,
    deferred: expires ? [] : refused,
    isHeld: decision === 'hold',
    isLate: decision === 'warn',
    failed: expires ? refused : [],
    delayMs: 1,
    progress: { dueAt, early: early + 1, attempt },
    reason: expires ? `${TOO_OLD}: ${reason}` : reason,
  };
}

/** A recipient without an outcome would lose the message, and one with two would get it again. */
function assertOneOutcomeEach(recipients: readonly string[], outcome: DeliveryOutcome): void {
  const lists = [
    outcome.delivered,
    outcome.deferred.map(({ to }) => to),
    outcome.failed.map(({ to }) => to),
  ];
  const open = new Set(recipients);
  // An envelope that an earlier release stored may repeat an address.
  for (const to of lists.flatMap((list) => [...new Set(list)])) {
    assert(open.delete(to), 'an outcome is the only one of a recipient of the message');
  }
  assert(open.size === 0, 'every recipient has an outcome');
}

function outcomeWithHolds(
  settings: OutcomeSettings,
  message: QueuedMessage,
  attempt: AttemptTimes,
  result: SendResult,
  random: () => number,
): DeliveryOutcome {
  const { facts } = message;
  const { number, now, isLoginHeld = false } = attempt;
  const circumstances = { ageMs: now - facts.receivedAt, isLoginHeld };
  const prospect = prospectOf(settings, { facts, attempt: number }, circumstances);
  const mayHold = settings.holdsRefused && facts.isOwn && prospect.hasAttemptsLeft;
  const causes: readonly ReplyCause[] =
    settings.holdCauses?.map((name) => HELD_CAUSES[name]) ?? Object.values(HELD_CAUSES);
  const held = result.refused.filter(
    (one) => mayHold && isRejected(one) && one.isFromSmarthost && causes.includes(causeOf(one)),
  );
  // Under a low rate limit, no attempt would ever reach all transactions of a long recipient list.
  if (held.length > 0) held.unshift(...result.refused.filter(({ is }) => is === 'untried'));
  const refused = result.refused.filter((one) => !held.includes(one));
  const outcome = scheduledOutcome(
    settings,
    facts,
    prospect,
    attempt,
    { ...result, refused },
    random,
  );
  if (held.length === 0) return outcome;
  // A job is held as a whole, so the hold begins once its other recipients are settled.
  if (outcome.deferred.length > 0) return { ...outcome, deferred: [...outcome.deferred, ...held] };
  return {
    ...outcome,
    deferred: held,
    isHeld: true,
    isLate: false,
    delayMs: 0,
    // The retry schedule restarts after the release.
    progress: { dueAt: attempt.now, early: attempt.number, attempt: attempt.number },
    reason: held.at(-1)!.reason,
  };
}

function scheduledOutcome(
  settings: RetrySettings,
  facts: MessageFacts,
  prospect: MessageProspect,
  attempt: AttemptTimes,
  { accepted, refused, reply, replies, notifies }: SendResult,
  random: () => number,
): DeliveryOutcome {
  const { dueAt = 0, early = 0 } = facts.progress ?? {};
  const untried = refused.filter(({ is }) => is === 'untried');
  // Untried recipients go first next time, so that a deferred transaction cannot starve them.
  const temporary = [
    ...untried,
    ...refused.filter(({ is }) => is !== 'rejected' && is !== 'untried'),
  ];
  const hasProgress = temporary.length < accepted.length + refused.length;
  const isEarly = attempt.startedAt < dueAt && !hasProgress;
  const round = hasProgress ? 1 : roundOf(settings.retryScheduleMs, attempt.number - early);
  const isForPeer = temporary.some(({ is }) => is === 'for a peer');
  const next = ((): number | string => {
    if (!prospect.hasAttemptsLeft) return NO_ATTEMPTS_LEFT;
    if (isForPeer) return 1;
    // The rest of a long recipient list only waits for its turn in the queue.
    if (hasProgress && untried.length > 0) return 1;
    if (isEarly) return Math.max(1, dueAt - attempt.now);
    const planned = planRetry(prospect, retryDelayMs(settings.retryScheduleMs, round, random));
    const isStoreFault = temporary.some(({ is }) => is === 'store fault');
    return typeof planned === 'string' && isStoreFault ? STORE_FAULT_RETRY_MS : planned;
  })();
  const isHeld = prospect.isHeld && temporary.length > 0;
  const isLast = typeof next === 'string' && !isHeld;
  const mayWait = prospect.ending === null && prospect.hasAttemptsLeft;
  // The end of the schedule does not concern the recipients that were not offered.
  const unoffered = temporary.filter(({ is }) => mayWait && (is === 'untried' || is === 'paused'));
  const deferred = isLast ? unoffered : temporary;
  const delayMs = typeof next === 'string' ? Math.sign(deferred.length) : next;
  const last = (temporary.length > 0 ? temporary : refused).at(-1)?.reason ?? '';
  return {
    delivered: accepted,
    reply,
    replies,
    notifies,
    deferred,
    isHeld,
    isLate: prospect.warningInMs <= 0 && deferred.some((one) => !one.isOverBudget),
    failed: refused.filter((one) => !deferred.includes(one)),
    delayMs,
    progress: {
      dueAt: attempt.now + delayMs,
      early: isLast ? attempt.number : attempt.number - round + (isEarly || isForPeer ? 1 : 0),
      attempt: attempt.number,
    },
    reason: isLast && temporary.length > 0 ? `${next}: ${last}` : last,
  };
}
