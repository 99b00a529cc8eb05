// Finds the recipient that a feedback report is about. Providers mask or omit the address in many
// ways, so the token decides. An address in the report only chooses among several recipients.

import { createHash } from 'node:crypto';
import { domainOf } from '../address/domains.js';
import type { MailEvent, MailEventData } from '../history/history-types.js';
import {
  addressKey,
  findTransaction,
  type OpenedToken,
  type ReportMismatch,
  sealedTransaction,
} from './report-match.js';
import type { FeedbackReport, FeedbackType } from './status-report.js';

export interface Complaint {
  readonly event: MailEventData;
  readonly maySuppress: boolean;
  /** A recipient that tells the destination, even if the event names none. */
  readonly routedTo: string;
  /** Set if the event names no recipient: the transaction, which bounds the number of such events. */
  readonly among?: Pick<OpenedToken, 'hash' | 'recipients'>;
}

export type ComplaintMatch =
  { readonly is: 'matched'; readonly complaints: readonly Complaint[] } | ReportMismatch;

/** Only these say that the recipient wants no more mail. */
const OBJECTIONS: readonly FeedbackType[] = ['abuse', 'opt-out'];

/** `events` are all events of the token's message. */
export function matchComplaint(
  report: FeedbackReport,
  token: OpenedToken,
  events: readonly MailEvent[],
): ComplaintMatch {
  const { feedbackType, addresses } = report;
  const recorded = findTransaction(token, events, addresses);
  // A complaint proves a delivery, even one that no node has recorded.
  const transaction =
    recorded.is === 'found' ? recorded : (sealedTransaction(token, events, addresses) ?? recorded);
  if (transaction.is !== 'found') return transaction;
  const { deliveries, sample, sole } = transaction;
  const keys = new Set(addresses.map(addressKey));
  const named = deliveries.filter(({ to }) => keys.has(addressKey(to)));
  if (named.length === 0 && sole === undefined) {
    // A mask usually leaves the domain.
    const domains = addresses.map(domainOf);
    const likely = deliveries.find(({ to }) => domains.includes(domainOf(to))) ?? sample;
    const event = {
      ...complaintEvent({ ...likely, to: '', originalTo: undefined }, report),
      reportId: reportIdOf(report, token),
    };
    const complaint = { event, maySuppress: false, routedTo: likely.to, among: token };
    return { is: 'matched', complaints: [complaint] };
  }
  const found = named.length > 0 ? named : [sole!];
  // One recipient could forge a complaint by another.
  const maySuppress = token.recipients === 1 && OBJECTIONS.includes(feedbackType);
  const complaints = found.map((delivery) => ({
    event: complaintEvent(delivery, report),
    maySuppress,
    routedTo: delivery.to,
  }));
  return { is: 'matched', complaints };
}

/** Equal for a report that arrives twice. */
function reportIdOf({ ownId, addresses }: FeedbackReport, { hash }: OpenedToken): string {
  const identity = `${hash} ${ownId || addresses.join()}`;
  return createHash('sha256').update(identity).digest('base64url').slice(0, 12);
}

function complaintEvent(
  delivery: MailEventData,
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
    tags: delivery.tags,
    server,
    tls,
    feedbackType,
    reply: `${feedbackType} report${userAgent && ` from ${userAgent}`}`,
  };
}
