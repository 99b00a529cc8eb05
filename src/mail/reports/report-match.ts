// Finds the deliveries that the failures in a report are about. The token that it quotes leads to
// the history of the message, or else its seal describes the delivery.

import { eventCause } from '../deliver/event-cause.js';
import { isFinal, safeText } from '../history/events.js';
import type { MailEvent, MailEventData } from '../history/history-types.js';
import { type ReportToken, reportedName, type SealedMessage } from '../message/report-token.js';
import type { RecipientFailure } from '../queue/queue.js';
import type { ReportedRecipient, StatusReport } from './status-report.js';

export interface OpenedToken extends ReportToken {
  /** Null if the token has no valid seal. It then counts only while the history has it. */
  readonly sealed: SealedMessage | null;
}

export interface LateFailure {
  readonly event: MailEventData;
  /** The failure as a reply to RCPT; null if the report must not suppress its recipient. */
  readonly refusal: RecipientFailure | null;
}

export type ReportMismatch =
  /** The delivery that the report is about may not have been recorded yet. */
  { readonly is: 'early' } | { readonly is: 'unmatched'; readonly reason: string };

export type ReportMatch =
  { readonly is: 'matched'; readonly failures: readonly LateFailure[] } | ReportMismatch;

interface QuotedTransaction {
  readonly is: 'found';
  /** Those that are known. A seal confirms only the addresses that the report names. */
  readonly deliveries: readonly MailEventData[];
  /** Stands for any delivery of the transaction. Its `to` may be only a domain. */
  readonly sample: MailEventData;
  /** Set if the transaction had no other delivery. */
  readonly sole: MailEventData | undefined;
}

const REPLY_CODES = /^(?:([45]\d\d)(?:[ -]+|$))?(?:#?[45]\.\d{1,3}\.\d{1,3}(?: +|$))?/;
const CONTENT_WORDS = /\b(?:spam|virus|malware|content|attachment)\b/i;

export function failuresIn({ recipients }: StatusReport): ReportedRecipient[] {
  return recipients.filter(({ action }) => action === 'failed');
}

/** `events` are all events of the token's message, and `addresses` those that the report names. */
export function findTransaction(
  token: OpenedToken,
  events: readonly MailEvent[],
  addresses: readonly string[],
): QuotedTransaction | ReportMismatch {
  const isComplete = events[0]?.type === 'accepted';
  const sealed = isComplete ? null : sealedTransaction(token, events, addresses);
  if (sealed !== null) {
    const pending = pendingIn(events);
    return sealed.deliveries.some(({ to }) => pending.has(addressKey(to)))
      ? { is: 'early' }
      : sealed;
  }
  if (events.length === 0) {
    const reason = 'its token is invalid or too old, and its message is not in the history';
    return { is: 'unmatched', reason };
  }
  const deliveries = events.filter(({ tokenHash }) => tokenHash === token.hash);
  const [sample] = deliveries;
  if (sample === undefined) {
    return isAnyPending(addresses, events)
      ? { is: 'early' }
      : { is: 'unmatched', reason: 'its token belongs to no recorded delivery' };
  }
  // A trimmed history may have lost the other deliveries of the transaction.
  const isSole = deliveries.length === 1 && (isComplete || token.recipients === 1);
  return { is: 'found', deliveries, sample, sole: isSole ? sample : undefined };
}

/** The transaction as the seal describes it, with the details that the history still has. */
export function sealedTransaction(
  { queueId, recipients, sealed }: OpenedToken,
  events: readonly MailEvent[],
  addresses: readonly string[],
): QuotedTransaction | null {
  if (sealed === null) return null;
  const { hasRecipient, ...fields } = sealed;
  const sample: MailEventData = { ...fields, type: 'delivered', queueId, tags: events[0]?.tags };
  const names = recipients === 1 ? [sealed.to] : addresses.filter(hasRecipient);
  const recorded = new Map(
    events.filter(({ type }) => type === 'delivered').map((one) => [addressKey(one.to), one]),
  );
  const deliveries = [...new Map(names.map((to) => [addressKey(to), to]))].map(
    ([key, to]) => recorded.get(key) ?? { ...sample, to },
  );
  return { is: 'found', deliveries, sample, sole: recipients === 1 ? deliveries[0] : undefined };
}

/** `events` are all events of the token's message. */
export function matchReport(
  report: StatusReport,
  token: OpenedToken,
  events: readonly MailEvent[],
): ReportMatch {
  const addresses = failuresIn(report).flatMap((one) => [one.finalAddress, one.originalAddress]);
  const transaction = findTransaction(token, events, addresses);
  if (transaction.is !== 'found') return transaction;
  const { deliveries, sole } = transaction;
  const byAddress = new Map(deliveries.map((event) => [addressKey(event.to), event]));
  const failures = new Map<MailEventData, LateFailure>();
  for (const reported of failuresIn(report)) {
    const direct = byAddress.get(addressKey(reported.finalAddress));
    // Many forwarders name only the final address.
    const delivery = direct ?? byAddress.get(addressKey(reported.originalAddress)) ?? sole;
    if (delivery === undefined || (failures.has(delivery) && direct === undefined)) continue;
    const refusal = refusalOf(delivery.to, reported);
    // One recipient could forge a report about another. A list outlives one dead member.
    const maySuppress = token.recipients === 1 && direct !== undefined && refusal.code >= 500;
    failures.set(delivery, {
      event: lateEvent(delivery, report, reported, refusal),
      refusal: maySuppress ? refusal : null,
    });
  }
  if (failures.size === 0) {
    return { is: 'unmatched', reason: 'it names no recipient of that delivery' };
  }
  return { is: 'matched', failures: [...failures.values()] };
}

export function addressKey(address: string): string {
  return reportedName(safeText(address));
}

function pendingIn(events: readonly MailEvent[]): Set<string> {
  const pending = new Set(events.map(({ to }) => addressKey(to)));
  for (const { type, to } of events) if (isFinal(type)) pending.delete(addressKey(to));
  return pending;
}

/** A report that names no recipient of the message may be about any that was forwarded. */
function isAnyPending(addresses: readonly string[], events: readonly MailEvent[]): boolean {
  const recipients = new Set(events.map(({ to }) => addressKey(to)));
  const pending = pendingIn(events);
  const named = addresses.map(addressKey).filter((address) => recipients.has(address));
  return named.length === 0 ? pending.size > 0 : named.some((address) => pending.has(address));
}

/** A diagnostic need not be an SMTP reply. A server that has given up reports a 4.x.x status. */
function refusalOf(to: string, { status, diagnostic }: ReportedRecipient): RecipientFailure {
  const [codes = '', replyCode = ''] = REPLY_CODES.exec(diagnostic)!;
  const isTemporary = status.startsWith('4') || replyCode.startsWith('4');
  const fallback = isTemporary ? '450' : '550';
  const code = replyCode[0] === fallback[0] ? replyCode : fallback;
  const reason = [code, status, diagnostic.slice(codes.length)].filter(Boolean).join(' ');
  return { to, code: Number(code), reason: safeText(reason) };
}

function lateEvent(
  delivery: MailEventData,
  { reportingServer }: StatusReport,
  { status, diagnostic, finalAddress, originalAddress }: ReportedRecipient,
  refusal: RecipientFailure,
): MailEventData {
  const { queueId, entryId, from, to, originalTo, messageId, user, envid, tags } = delivery;
  const failedAddress = finalAddress || originalAddress;
  // A report does not say at which step the message was refused.
  const stage = CONTENT_WORDS.test(diagnostic) ? 'message' : 'rcpt';
  return {
    type: 'bounced',
    late: true,
    queueId,
    entryId,
    from,
    to,
    originalTo,
    finalTo: addressKey(failedAddress) === addressKey(to) ? undefined : failedAddress,
    messageId,
    user,
    envid,
    tags,
    server: reportingServer,
    status: status || '5.0.0',
    reply: diagnostic,
    cause: eventCause({ ...refusal, to: failedAddress, stage }, from),
  };
}
