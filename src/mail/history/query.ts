// History queries. An event has a few search terms, and a query becomes conditions on those terms,
// so the index and the events are matched by the same rules.

import { parseDuration } from '../../config/duration.js';
import { spellingsOf } from '../address/domains.js';
import { FINAL_TYPES, safeText, withoutBrackets } from './events.js';
import type { MailEvent, MailEventData, MailEventType, RecipientOutcome } from './history-types.js';

export const OUTCOMES = ['pending', 'deferred', 'held', ...FINAL_TYPES, 'unrecorded'] as const;

export interface HistoryQuery {
  /** An address or a domain. */
  readonly to?: string | undefined;
  /** An address, a domain, or `<>`. */
  readonly from?: string | undefined;
  /** The domain of the sender or the recipient. */
  readonly domain?: string | undefined;
  readonly messageId?: string | undefined;
  /** A queue ID, or the ID of one of its queue entries. */
  readonly id?: string | undefined;
  readonly outcomes?: readonly RecipientOutcome[] | undefined;
  /** Unix ms, inclusive. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
}

/** A match has at least one term of each inner list. */
export type TermConditions = readonly (readonly string[])[];

export const EXPECTED_TIME =
  'expected an age such as 30m or 2d, or a time such as 2026-05-01T12:00Z';

/** Parses an age or an ISO 8601 time into Unix ms. A time without a zone is in UTC. */
export function parseQueryTime(text: string, now: number): number | null {
  const ageMs = parseDuration(text);
  if (ageMs !== null) return now - ageMs;
  if (!/^\d{4}-\d\d-\d\d(?:T|$)/.test(text)) return null;
  const time = Date.parse(/T[\d:.]+$/.test(text) ? `${text}Z` : text);
  return Number.isNaN(time) ? null : time;
}

/** Stored indexes depend on the spelling of these terms. */
export function termsOf(event: MailEventData): string[] {
  const { type, queueId, from, to, originalTo, messageId } = event;
  const terms = [
    `type:${type}`,
    `id:${queueId}`,
    `from:${from}`,
    `from:${from.slice(from.lastIndexOf('@') + 1)}`,
    `to:${to}`,
    `to:${to.slice(to.lastIndexOf('@') + 1)}`,
  ];
  for (const given of Array.isArray(originalTo) ? originalTo.map(String) : [])
    terms.push(`to:${given}`, `to:${given.slice(given.lastIndexOf('@') + 1)}`);
  if (messageId !== undefined) terms.push(`message-id:${messageId}`);
  return terms.map((term) => term.toLowerCase());
}

export function conditionsOf(query: HistoryQuery): TermConditions {
  const { to, from, domain, messageId, id, outcomes } = query;
  const addressTerms = (field: string, text: string): string[] =>
    spellingsOf(text.trim().replace(/^<|>$|^@/g, '')).map((each) => `${field}:${safeText(each)}`);
  const conditions: string[][] = [];
  if (id !== undefined) conditions.push([`id:${id.replace(/\.\d+$/, '')}`]);
  if (messageId !== undefined)
    conditions.push([`message-id:${safeText(withoutBrackets(messageId))}`]);
  if (to !== undefined) conditions.push(addressTerms('to', to));
  if (from !== undefined) conditions.push(addressTerms('from', from));
  if (domain !== undefined)
    conditions.push([...addressTerms('to', domain), ...addressTerms('from', domain)]);
  if (outcomes !== undefined)
    conditions.push(outcomes.flatMap(typesFor).map((type) => `type:${type}`));
  return conditions.map((terms) => terms.map((term) => term.toLowerCase()));
}

/** The events that can lead to an outcome. */
function typesFor(outcome: RecipientOutcome): MailEventType[] {
  if (outcome === 'pending') return ['accepted', 'released'];
  return outcome === 'unrecorded' ? ['accepted', 'deferred', 'held', 'released'] : [outcome];
}

export function eventMatcher(query: HistoryQuery): (event: MailEvent) => boolean {
  const { since = 0, until = Number.POSITIVE_INFINITY } = query;
  const conditions = conditionsOf(query);
  return (event) => {
    if (event.at < since || event.at > until) return false;
    const terms = termsOf(event);
    return conditions.every((wanted) => wanted.some((term) => terms.includes(term)));
  };
}
