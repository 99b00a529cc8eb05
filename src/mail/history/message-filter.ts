// Selects messages by sender, recipient and login, alike in the queue and in the history. A message
// has search terms, and a filter becomes conditions on those terms, which the history can index.

import { InvalidValue } from '../../config/problem.js';
import { spellingsOf } from '../address/domains.js';
import { loginScopeOf } from '../address/login-scope.js';
import { safeText } from './events.js';

export interface MessageFilter {
  /** The sender's address or domain, or `<>`. */
  readonly from?: string | undefined;
  /** The address or domain of any recipient. */
  readonly to?: string | undefined;
  /** The login that submitted the message, or NO_LOGIN. An empty value matches nothing. */
  readonly login?: string | undefined;
}

/** The text must be escaped as in an event (safeText). */
interface FilteredMessage {
  readonly from: string;
  readonly to: readonly string[];
  readonly user: string | undefined;
}

/** A match has at least one term of each inner list. */
export type TermConditions = readonly (readonly string[])[];

export const LOGIN_TERM = 'login:';

/** An unset shell variable must not select mail: the empty sender is that of all bounces. */
export function parseAddressFilter(text: string): string | InvalidValue {
  if (/[^\s@]/.test(text)) return text;
  return new InvalidValue('expected an address, a domain, or <> for the sender of bounces');
}

/** The queue's filters also select mail to delete, and `bob@$DOMAIN` must not select every Bob. */
export function parseQueueAddressFilter(text: string): string | InvalidValue {
  if (!/[^\s@]@\s*$/.test(text)) return parseAddressFilter(text);
  return new InvalidValue(
    'expected a whole address or a domain; only the history finds local parts',
  );
}

/** Stored indexes depend on the spelling of these terms. */
export function messageTerms({ from, to, user }: FilteredMessage): string[] {
  const terms = [LOGIN_TERM + loginScopeOf(user)];
  const addAddress = (field: string, address: string): void => {
    const text = address.toLowerCase();
    terms.push(`${field}:${text}`, `${field}:${text.slice(text.lastIndexOf('@') + 1)}`);
  };
  addAddress('from', from);
  for (const address of to) addAddress('to', address);
  return terms;
}

export function filterConditions({ from, to, login }: MessageFilter): string[][] {
  const conditions: string[][] = [];
  if (to !== undefined) conditions.push(addressTerms('to', to));
  if (from !== undefined) conditions.push(addressTerms('from', from));
  if (login !== undefined) conditions.push([LOGIN_TERM + (login && loginScopeOf(safeText(login)))]);
  return conditions;
}

/** The terms of which a message has one, if `text` is the address or domain in that field. */
export function addressTerms(field: 'from' | 'to', text: string): string[] {
  const spellings = spellingsOf(text.trim().replace(/^<|>$|^@/g, ''));
  return spellings.map((each) => `${field}:${safeText(each).toLowerCase()}`);
}

export function meetsConditions(terms: readonly string[], conditions: TermConditions): boolean {
  return conditions.every((wanted) => wanted.some((term) => terms.includes(term)));
}

/** For messages whose text is as it was received. */
export function messageMatcher(filter: MessageFilter): (message: FilteredMessage) => boolean {
  const conditions = filterConditions(filter);
  if (conditions.length === 0) return () => true;
  return ({ from, to, user }) => {
    const escaped = { from: safeText(from), to: to.map(safeText), user: user && safeText(user) };
    return meetsConditions(messageTerms(escaped), conditions);
  };
}
