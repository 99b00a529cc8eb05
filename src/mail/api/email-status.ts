// Presents a message of the history as Resend's `email` object. The history keeps neither the
// content nor the header, so `to` lists all recipients.

import type {
  MessageHistory,
  RecipientHistory,
  RecipientOutcome,
} from '../history/history-types.js';
import { uuidOf } from '../message/queue-uuid.js';

/** The first outcome in this order that any recipient has is the state of the message. */
const EVENT_BY_OUTCOME: Readonly<Record<RecipientOutcome, string>> = {
  complained: 'complained',
  bounced: 'bounced',
  expired: 'bounced',
  refused: 'failed',
  unmatched: 'failed',
  discarded: 'failed',
  deleted: 'canceled',
  deferred: 'delivery_delayed',
  held: 'queued',
  pending: 'queued',
  unrecorded: 'sent',
  delivered: 'delivered',
};

export function emailStatus(message: MessageHistory): object {
  const { id, from, messageId, subject, receivedAt, recipients } = message;
  const events = recipients.flatMap((recipient) => recipient.events);
  const tags = Object.entries(events.find((event) => event.tags)?.tags ?? {});
  return {
    object: 'email',
    id: uuidOf(id),
    message_id: `<${messageId}>`,
    created_at: new Date(receivedAt ?? events[0]!.at).toISOString(),
    from,
    to: [...new Set(recipients.flatMap(givenAddressesOf))],
    cc: null,
    bcc: null,
    reply_to: null,
    subject,
    html: null,
    text: null,
    scheduled_at: null,
    last_event: lastEventOf(recipients),
    ...(tags.length > 0 && { tags: tags.map(([name, value]) => ({ name, value })) }),
  };
}

/** The target of an alias is private to the operator. */
function givenAddressesOf({ to, events }: RecipientHistory): readonly string[] {
  return events.find(({ originalTo }) => originalTo)?.originalTo ?? [to];
}

/** A suppressed recipient counts only if there is no other. */
function lastEventOf(recipients: readonly RecipientHistory[]): string {
  const wanted = recipients.filter(({ events }) => !events.at(-1)!.suppressed);
  const outcomes = new Set<string>(wanted.map(({ outcome }) => outcome));
  const found = Object.entries(EVENT_BY_OUTCOME).find(([outcome]) => outcomes.has(outcome));
  return found?.[1] ?? 'suppressed';
}
