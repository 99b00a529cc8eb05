// Builds the history events of a delivery attempt. Deferrals that repeat those of the previous
// attempt get no events, so a long outage does not push other mail out of the history.

import { createHash } from 'node:crypto';
import type { MailEventData, MailEventType } from '../history/history-types.js';
import { baseEvent } from '../queue/entry-events.js';
import type { QueuedMessage } from '../queue/queue.js';
import { enhancedCode } from '../smtp-reply.js';
import { eventCause } from './event-cause.js';
import type { DeliveryOutcome } from './outcome.js';
import { isRejected, type RecipientRefusal, type RefusalDetails } from './replies/refusal.js';
import type { ServerSession } from './smtp/sending.js';

/** The last session in which each recipient was offered. */
export type RecipientSessions = Map<
  string,
  ServerSession & {
    readonly tokenHash?: string | undefined;
    /** This session or an earlier one was with a host that is not a backup MX. */
    readonly hadPreferredHost: boolean;
  }
>;

const GIST_LENGTH_MAX = 100;

export function attemptEvents(
  { id, facts, attempt }: QueuedMessage,
  outcome: DeliveryOutcome,
  node: string,
  sessions?: RecipientSessions,
): MailEventData[] {
  const eventOf = (
    type: MailEventType,
    result: RefusalDetails & { readonly code: number },
  ): MailEventData => {
    const session = sessions?.get(result.to);
    const { to, code, reason, server = session?.server } = result;
    return {
      ...baseEvent(type, id, facts, to),
      node,
      attempt,
      server,
      sourceAddress: result.sourceAddress ?? session?.sourceAddress,
      tls: server === session?.server ? session?.tls : undefined,
      status: enhancedCode(code, reason),
      reply: reason,
      cause: eventCause(result, facts.rewrittenFrom ?? facts.envelope.from),
      tokenHash: type === 'delivered' ? session?.tokenHash : undefined,
    };
  };
  const { delivered, deferred, failed, replies, reply } = outcome;
  const isRepeat =
    !outcome.isHeld && deferred.length > 0 && deferralDigest(deferred) === facts.lastDeferral;
  return [
    ...delivered.map((to) =>
      eventOf('delivered', { to, code: 250, reason: replies?.get(to) ?? reply }),
    ),
    ...(isRepeat
      ? []
      : deferred.map((result) => eventOf(outcome.isHeld ? 'held' : 'deferred', result))),
    ...failed.map((result) => eventOf(isRejected(result) ? 'bounced' : 'expired', result)),
  ];
}

/** Equal for attempts that were deferred for the same reasons. */
export function deferralDigest(deferred: readonly RecipientRefusal[]): string {
  const causes = deferred.map(
    ({ code, reason }) => `${enhancedCode(code, reason)} ${gistOf(reason)}`,
  );
  return createHash('sha1')
    .update([...new Set(causes)].sort().join())
    .digest('base64url')
    .slice(0, 8);
}

/** A job's stored reason may have a prefix and may be cut short. */
export function mentionsReason(stored: string, reason: string): boolean {
  return gistOf(stored).includes(gistOf(reason).slice(0, GIST_LENGTH_MAX));
}

/** A reply without the words that vary between attempts: session IDs, times and addresses. */
function gistOf(reply: string): string {
  const stableWords = reply.split(/\s+/).filter((word) => !/[\d@]/.test(word));
  return stableWords.join(' ');
}
