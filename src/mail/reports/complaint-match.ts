// Compares a feedback report with the history of the message whose token it quotes. Providers mask
// or omit the address of the person who complained, so the recipient comes from the history.

import { domainOf } from '../address/domains.js';
import type { MailEvent, MailEventData } from '../history/history-types.js';
import type { ReportToken } from '../message/report-token.js';
import { addressKey, findTransaction, type ReportMismatch } from './report-match.js';
import type { FeedbackReport, FeedbackType } from './status-report.js';

export interface Complaint {
  readonly event: MailEventData;
  readonly maySuppress: boolean;
  /** A recipient that tells the destination, even if the event names none. */
  readonly routedTo: string;
}

export type ComplaintMatch =
  /** `complaints` lacks those that the history already has. */
  { readonly is: 'matched'; readonly complaints: readonly Complaint[] } | ReportMismatch;

/** Only these say that the recipient wants no more mail. */
const OBJECTIONS: readonly FeedbackType[] = ['abuse', 'opt-out'];

/** `events` are all events of the token's message. */
export function matchComplaint(
  report: FeedbackReport,
  token: ReportToken,
  events: readonly MailEvent[],
): ComplaintMatch {
  const transaction = findTransaction(token, events, report.addresses);
  if (transaction.is !== 'found') return transaction;
  const { feedbackType, addresses } = report;
  const { deliveries, sole } = transaction;
  const keys = new Set(addresses.map(addressKey));
  const named = deliveries.filter(({ to }) => keys.has(addressKey(to)));
  const found = named.map((delivery) => complaintEvent(delivery, report));
  if (found.length === 0 && sole !== undefined) {
    // A masked address keeps its domain. Another domain means that the recipient forwards its mail.
    const finalTo = addresses.find((one) => domainOf(one) !== domainOf(sole.to));
    found.push({ ...complaintEvent(sole, report), finalTo });
  } else if (found.length === 0) {
    const event = complaintEvent(deliveries[0]!, report);
    found.push({ ...event, to: '', originalTo: undefined });
  }
  const known = new Set(
    events.filter((one) => one.feedbackType === feedbackType).map(({ to }) => to),
  );
  // One recipient could forge a complaint by another. One member does not speak for a list.
  const mayAnySuppress = token.recipients === 1 && OBJECTIONS.includes(feedbackType);
  const complaints = found
    .filter(({ to }) => !known.has(to))
    .map((event) => ({
      event,
      maySuppress: mayAnySuppress && event.finalTo === undefined,
      routedTo: event.to || deliveries[0]!.to,
    }));
  return { is: 'matched', complaints };
}

function complaintEvent(
  delivery: MailEvent,
  { feedbackType, userAgent }: FeedbackReport,
): MailEventData {
  const { queueId, entryId, from, to, originalTo, messageId, user, envid, server, tls } = delivery;
  return {
    type: 'complained',
    queueId,
    entryId,
    from,
    to,
    originalTo,
    messageId,
    user,
    envid,
    server,
    tls,
    feedbackType,
    reply: `${feedbackType} report${userAgent && ` from ${userAgent}`}`,
  };
}
