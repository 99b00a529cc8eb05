// Presents a history event as an event of Resend, which is the format of a login's own webhook. The
// reader is a customer, so an event shows nothing of the nodes, and never the target of an alias.

import { timeOfUuid, uuidOf } from '../message/queue-uuid.js';
import type { MailEvent, MailEventType } from './history-types.js';
import type { WebhookFormat, WebhookTarget } from './webhook-request.js';

const RESEND_TYPES: Readonly<Partial<Record<MailEventType, string>>> = {
  accepted: 'email.sent',
  deferred: 'email.delivery_delayed',
  delivered: 'email.delivered',
  bounced: 'email.bounced',
  expired: 'email.bounced',
  complained: 'email.complained',
  deleted: 'email.failed',
  discarded: 'email.failed',
};

const RESEND_FORMAT: WebhookFormat = { headerPrefix: 'svix', bodyOf: resendEvent };

export function resendTarget({ url, key }: Pick<WebhookTarget, 'url' | 'key'>): WebhookTarget {
  return { url, key, events: Object.keys(RESEND_TYPES) as MailEventType[], format: RESEND_FORMAT };
}

/** Applications unsubscribe whoever has complained, so feedback that is no complaint is left out. */
export function hasResendEvent({ type, feedbackType }: MailEvent): boolean {
  return type in RESEND_TYPES && feedbackType !== 'not-spam' && feedbackType !== 'auth-failure';
}

export function resendEvent(event: MailEvent): object {
  const { type, queueId, at, messageId, from, to, originalTo, subject = '', tags } = event;
  const id = uuidOf(queueId);
  return {
    type: event.suppressed ? 'email.suppressed' : RESEND_TYPES[type],
    created_at: new Date(at).toISOString(),
    data: {
      created_at: new Date(timeOfUuid(id) ?? at).toISOString(),
      email_id: id,
      message_id: messageId === undefined ? '' : `<${messageId}>`,
      from,
      to: originalTo ?? [to].filter(Boolean),
      subject,
      tags,
      ...detailsOf(event),
    },
  };
}

function detailsOf(event: MailEvent): object {
  const { type, originalTo, reply, status } = event;
  // A reply may quote the target of an alias.
  const text = originalTo === undefined ? reply : status;
  if (event.suppressed) {
    const message = text ?? 'The recipient is on the suppression list';
    return { suppressed: { type: 'OnAccountSuppressionList', message } };
  }
  if (type === 'deleted') return { failed: { reason: 'deleted_by_operator' } };
  if (type === 'discarded') return { failed: { reason: 'discarded_by_filter' } };
  if (type !== 'bounced' && type !== 'expired') return {};
  return { bounce: { ...bounceKindOf(event), message: text ?? 'The delivery has failed' } };
}

/** Applications delete an address after a permanent bounce, so only a dead mailbox is one. */
function bounceKindOf({ type, cause, status }: MailEvent): { type: string; subType: string } {
  if (status?.endsWith('.2.2')) return { type: 'Transient', subType: 'MailboxFull' };
  if (type === 'expired') return { type: 'Transient', subType: 'General' };
  if (cause === undefined) return { type: 'Undetermined', subType: 'Undetermined' };
  if (cause === 'mailbox') return { type: 'Permanent', subType: 'General' };
  return { type: 'Transient', subType: cause === 'content' ? 'ContentRejected' : 'General' };
}
