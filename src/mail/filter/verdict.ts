// Turns a reply of rspamd into a verdict, as rspamd's own milter would. Only `action` is required.
// Lua rules build the other fields and rspamd merges them, so any value may arrive wrapped in a
// list, and an empty table arrives as `[]`. A value of an unknown shape is skipped.

import { SmtpReply } from '../smtp-reply.js';
import type { HeaderChange } from './header-changes.js';

export interface Verdict {
  /** `no action`, `add header`, `reject`, ... */
  readonly action: string;
  readonly score: number;
  readonly refusal: SmtpReply | null;
  /** The message is accepted and silently discarded. */
  readonly isDropped: boolean;
  /** The message is accepted and stays on hold until an operator releases it. */
  readonly isHeld: boolean;
  readonly changes: readonly HeaderChange[];
}

const SPAM_HEADER = 'X-Spam';
/** Keeps a reply within the 512 bytes of an SMTP line. */
const REASON_MAX = 400;

/** Throws if the text is not a reply of rspamd. */
export function verdictOf(json: string): Verdict {
  const reply: unknown = JSON.parse(json);
  const action = actionOf(reply);
  const reason = strings(field(field(reply, 'messages'), 'smtp_message'))[0] ?? '';
  const milter = field(reply, 'milter');
  return {
    action,
    score: numbers(field(reply, 'score'))[0] ?? 0,
    refusal: refusalFor(action, reason),
    isDropped: action === 'discard',
    isHeld: action === 'quarantine',
    changes: [
      ...removals(field(milter, 'remove_headers')),
      ...insertions(field(milter, 'add_headers')),
      ...strings(field(reply, 'dkim-signature')).map((value) => insert('DKIM-Signature', value, 0)),
      ...changesFor(action, reply),
    ],
  };
}

function actionOf(reply: unknown): string {
  const [action] = strings(field(reply, 'action'));
  if (action === undefined) {
    throw new Error(strings(field(reply, 'error'))[0] ?? 'the reply has no action');
  }
  const milter = field(reply, 'milter');
  if (field(milter, 'no_action').includes(true)) return 'no action';
  const [instead] = strings(field(action === 'reject' ? [milter, reply] : reply, 'reject'));
  if (instead === 'discard' || instead === 'quarantine') return instead;
  // rspamd's configuration also spells actions as `add_header` and `soft_reject`.
  return action.replaceAll('_', ' ');
}

function refusalFor(action: string, reason: string): SmtpReply | null {
  const line = reason
    .replace(/\p{Cc}+/gu, ' ')
    .trim()
    .slice(0, REASON_MAX);
  if (action === 'reject') return new SmtpReply(554, `5.7.1 ${line || 'Spam message rejected'}`);
  if (action === 'soft reject') return new SmtpReply(451, `4.7.1 ${line || 'Try again later'}`);
  return null;
}

/** All positions of one header name refer to the original message, so they form one change. */
function removals(tables: unknown): HeaderChange[] {
  const byName = new Map(strings(tables).map((name) => [name.toLowerCase(), [0]]));
  for (const [name, positions] of entries(tables)) {
    const key = name.toLowerCase();
    byName.set(key, [...(byName.get(key) ?? []), ...numbers(positions).filter(Number.isInteger)]);
  }
  return [...byName].map(([name, positions]) => ({ do: 'remove', name, positions }));
}

function insertions(tables: unknown): HeaderChange[] {
  return entries(tables).flatMap(([name, headers]) =>
    items(headers).flatMap((header) => {
      const [at] = numbers([field(header, 'order'), field(header, 'index')]);
      return strings([header, field(header, 'value')]).map((value) => insert(name, value, at));
    }),
  );
}

/** `greylist` changes nothing: rspamd's greylist module answers `soft reject` when it defers. */
function changesFor(action: string, reply: unknown): HeaderChange[] {
  const [subject] = strings(field(reply, 'subject'));
  if (action === 'rewrite subject' && subject !== undefined) {
    return [{ do: 'replace', name: 'Subject', value: subject }];
  }
  if (action !== 'add header') return [];
  const custom = field(field(reply, 'milter'), 'spam_header');
  const marks = insertions(custom);
  if (marks.length === 0) marks.push(insert(SPAM_HEADER, strings(custom)[0] ?? 'Yes'));
  return [...removals(marks.map(({ name }) => name)), ...marks];
}

function insert(name: string, value: string, at = -1): HeaderChange {
  return { do: 'insert', name, value, at: Math.trunc(at) };
}

function items(value: unknown): unknown[] {
  return Array.isArray(value) ? value.flatMap(items) : [value];
}

function entries(tables: unknown): [string, unknown][] {
  return items(tables).flatMap((table) =>
    typeof table === 'object' && table !== null ? Object.entries(table) : [],
  );
}

/** Every value that a table, or a list of tables, has under this name. */
function field(tables: unknown, name: string): unknown[] {
  return entries(tables).flatMap(([key, value]) => (key === name ? items(value) : []));
}

function strings(value: unknown): string[] {
  return items(value).filter((item) => typeof item === 'string');
}

function numbers(value: unknown): number[] {
  return items(value).filter((item) => typeof item === 'number');
}
