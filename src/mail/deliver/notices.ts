// Decides which notification the sender gets after an attempt, and signs it. bounce.ts composes it.

import { InvalidValue } from '../../config/problem.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import type { RecipientAliases } from '../address/aliases.js';
import { domainOf } from '../address/domains.js';
import { type LoginScope, loginScopeOf } from '../address/login-scope.js';
import { reportsFailuresOf, type WebhookFilter } from '../history/webhook-request.js';
import type { DkimKeys } from '../message/dkim.js';
import { type NotifyCondition, wantsNotice } from '../message/dsn.js';
import {
  type MailQueue,
  type MessageFacts,
  type NewMessage,
  newQueueId,
  rewrittenMailbox,
} from '../queue/queue.js';
import type { DeliveryAttempt } from './attempt.js';
import { composeBounce, type RecipientNotice } from './bounce.js';
import type { DeliveryOutcome } from './outcome.js';
import { findSender } from './routing/sender-table.js';

export interface NoticeParts {
  readonly queue: MailQueue;
  readonly aliases: RecipientAliases;
  readonly returnsToCatchAll: boolean;
  readonly dkim: DkimKeys;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly maxAgeMs: number;
  readonly nodeId: string;
  /** Our name in bounces. */
  readonly hostname: string;
  /** Whose bounces a webhook can replace. */
  readonly webhookLogins: readonly string[];
  readonly webhookSenders: readonly string[];
  /** The webhooks in the node's settings. */
  readonly webhooks: readonly WebhookFilter[];
  readonly hasOwnWebhook: (login: LoginScope) => boolean;
}

/** Composes the notification. Null if none was requested, or the sender is `<>`. */
export async function noticeFor(
  parts: NoticeParts,
  attempt: DeliveryAttempt,
  outcome: DeliveryOutcome,
): Promise<NewMessage | null> {
  const { job, message: original } = attempt;
  const notices = requestedNotices(original.facts, outcome);
  if (notices.length === 0) return null;
  const { clock, hostname, nodeId, queue, maxAgeMs, dkim, returnsToCatchAll } = parts;
  const now = clock.now();
  const id = newQueueId(now, parts.entropy);
  const retryUntil = original.facts.receivedAt + maxAgeMs;
  // Giving up in an outage would repeat the attempt, and duplicate what it has delivered.
  const firstPart = await attempt.head('owed');
  const about = { original, firstPart, isWhole: queue.isSmall(job), retryUntil, notices };
  const targets = noticeTargets(parts.aliases, original.facts);
  const bounce = await composeBounce({
    id,
    now,
    hostname,
    nodeId,
    targets,
    returnsToCatchAll,
    ...about,
  });
  // Only a key for our host name aligns with the From field, but any signature beats none.
  const { from, to } = original.facts.envelope;
  const domains = [
    hostname.toLowerCase(),
    ...to.map(domainOf),
    domainOf(original.facts.rewrittenFrom ?? from),
    domainOf(from),
  ];
  const signature = await dkim.sign(bounce.body, domains);
  // A webhook for failures would not replace a requested notice of a delay or of success.
  const awaited =
    notices.every(({ action }) => action === 'failed') && awaitedWebhook(parts, original.facts);
  const facts = {
    ...bounce.facts,
    ...(original.facts.user && { quotedLogin: loginScopeOf(original.facts.user) }),
    ...(signature !== null && { signature }),
    ...(awaited && { awaitedEvents: new Set(outcome.failed.map((one) => one.to)).size }),
    ...(awaited === 'login' && { awaitsLogin: true }),
  };
  return { ...bounce, facts };
}

/** Whose webhook replaces the bounce. Only for own mail: other clients can claim any sender. */
function awaitedWebhook(parts: NoticeParts, facts: MessageFacts): 'login' | 'settings' | null {
  const { webhookLogins, webhookSenders, webhooks, hasOwnWebhook } = parts;
  if (!facts.isOwn) return null;
  const login = loginScopeOf(facts.user);
  const isNamed = webhookLogins.some((name) => loginScopeOf(name) === login);
  if ((isNamed || webhookLogins.includes('*')) && hasOwnWebhook(login)) return 'login';
  if (isNamed && reportsFailuresOf(webhooks, login)) return 'settings';
  const senders = new Map(webhookSenders.map((key) => [key, true]));
  return findSender(senders, facts.envelope.from) === true ? 'settings' : null;
}

/** Null if the sender's address is not an alias. */
function noticeTargets(aliases: RecipientAliases, facts: MessageFacts): readonly string[] | null {
  const { isOwn, unqualifiedFrom, envelope } = facts;
  if (!isOwn) return aliases.redirect;
  const targets = aliases.targetsOf(rewrittenMailbox(facts) ?? unqualifiedFrom ?? envelope.from);
  return targets instanceof InvalidValue ? null : targets;
}

function requestedNotices(facts: MessageFacts, outcome: DeliveryOutcome): RecipientNotice[] {
  const { from, dsn = {} } = facts.envelope;
  if (from === '') return [];
  const { failed, deferred, isLate, delivered, reply, notifies } = outcome;
  const wanted = (
    occasion: NotifyCondition,
    action: RecipientNotice['action'],
    about: readonly Omit<RecipientNotice, 'action'>[],
  ): RecipientNotice[] =>
    about
      .filter(({ to }) => wantsNotice(dsn, to, occasion))
      .map((failure) => ({ ...failure, action }));
  const relayed = delivered.map((to) => ({
    to,
    code: 250,
    reason: outcome.replies?.get(to) ?? reply,
  }));
  return [
    ...wanted('FAILURE', 'failed', failed),
    ...wanted('DELAY', 'delayed', isLate ? deferred : []),
    ...wanted('SUCCESS', 'relayed', notifies ? [] : relayed),
  ];
}
