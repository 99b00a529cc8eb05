// History queries. An event has a few search terms, and a query becomes conditions on those terms,
// so the index and the events are matched by the same rules.

import { parseDuration } from '../../config/duration.js';
import { parseIsoTime } from '../../platform/time/iso-time.js';
import { queueIdOf } from '../message/queue-uuid.js';
import { FINAL_TYPES, safeText, withoutBrackets } from './events.js';
import type { MailEvent, MailEventData, MailEventType, RecipientOutcome } from './history-types.js';
import {
  addressTerms,
  filterConditions,
  type MessageFilter,
  meetsConditions,
  messageTerms,
  type TermConditions,
} from './message-filter.js';

export const OUTCOMES = ['pending', 'deferred', 'held', ...FINAL_TYPES, 'unrecorded'] as const;

export interface HistoryQuery extends MessageFilter {
  /** The domain of the sender or the recipient. */
  readonly domain?: string | undefined;
  readonly messageId?: string | undefined;
  /** A queue ID, or the ID of one of its queue entries, in either spelling. */
  readonly id?: string | undefined;
  readonly outcomes?: readonly RecipientOutcome[] | undefined;
  /** Unix ms, inclusive. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
}

export const EXPECTED_TIME =
  'expected an age such as 30m or 2d, or a time such as 2026-05-01T12:00Z';

/** Parses an age or an ISO 8601 time into Unix ms. A time without a zone is in UTC. */
export function parseQueryTime(text: string, now: number): number | null {
  const ageMs = parseDuration(text);
  if (ageMs !== null) return now - ageMs;
  const time = parseIsoTime(text);
  return Number.isNaN(time) ? null : time;
}

/** Stored indexes depend on the spelling of these terms. */
export function termsOf(event: MailEventData): string[] {
  const { type, queueId, from, to, originalTo, messageId, user } = event;
  // Another program may have added the event.
  const given = Array.isArray(originalTo) ? originalTo.map(String) : [];
  const terms = messageTerms({ from, to: [to, ...given], user });
  terms.push(
    localPartTerm('from', from),
    ...[to, ...given].map((each) => localPartTerm('to', each)),
  );
  terms.push(`type:${type}`.toLowerCase(), idTerm(queueId));
  if (messageId !== undefined) terms.push(`message-id:${messageId}`.toLowerCase());
  return terms;
}

/** Such as `to:bob@`. */
function localPartTerm(field: 'from' | 'to', address: string): string {
  return `${field}:${address.replace(/@[^@]*$/, '')}@`.toLowerCase();
}

export function idTerm(queueId: string): string {
  return `id:${queueId}`.toLowerCase();
}

export function conditionsOf(query: HistoryQuery): TermConditions {
  const { domain, messageId, id, outcomes } = query;
  const conditions = filterConditions(query).map((terms) => terms.flatMap(withLocalPart));
  if (id !== undefined) conditions.push([idTerm(queueIdOf(id).replace(/\.\d+$/, ''))]);
  if (messageId !== undefined)
    conditions.push([`message-id:${safeText(withoutBrackets(messageId))}`.toLowerCase()]);
  if (domain !== undefined)
    conditions.push([...addressTerms('to', domain), ...addressTerms('from', domain)]);
  if (outcomes !== undefined)
    conditions.push(outcomes.flatMap(typesFor).map((type) => `type:${type}`));
  return conditions;
}

/** A word without an @, such as `bob.smith`, is a domain or a local part. */
function withLocalPart(term: string): string[] {
  return /^(?:to|from):[^@]+$/.test(term) ? [term, `${term}@`] : [term];
}

/** The events that can lead to an outcome. */
function typesFor(outcome: RecipientOutcome): MailEventType[] {
  if (outcome === 'pending') return ['accepted', 'released'];
  return outcome === 'unrecorded' ? ['accepted', 'deferred', 'held', 'released'] : [outcome];
}

export function eventMatcher(query: HistoryQuery): (event: MailEvent) => boolean {
  const { since = 0, until = Number.POSITIVE_INFINITY } = query;
  const conditions = conditionsOf(query);
  return (event) =>
    event.at >= since &&
    event.at <= until &&
    (conditions.length === 0 || meetsConditions(termsOf(event), conditions));
}
