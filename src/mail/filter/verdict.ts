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
const REASON_LENGTH_MAX = 400;

/** Throws if the text is not a reply of rspamd. */
export function verdictOf(json: string): Verdict {
  const reply: unknown = JSON.parse(json);
  const action = actionOf(reply);
  const reason = stringsIn(valuesAt(valuesAt(reply, 'messages'), 'smtp_message'))[0] ?? '';
  const milter = valuesAt(reply, 'milter');
  return {
    action,
    score: numbersIn(valuesAt(reply, 'score'))[0] ?? 0,
    refusal: refusalFor(action, reason),
    isDropped: action === 'discard',
    isHeld: action === 'quarantine',
    changes: [
      ...headerRemovals(valuesAt(milter, 'remove_headers')),
      ...headerInsertions(valuesAt(milter, 'add_headers')),
      ...stringsIn(valuesAt(reply, 'dkim-signature')).map((value) =>
        insert('DKIM-Signature', value, 0),
      ),
      ...spamMarksFor(action, reply),
    ],
  };
}

function actionOf(reply: unknown): string {
  const [action] = stringsIn(valuesAt(reply, 'action'));
  if (action === undefined) {
    throw new Error(stringsIn(valuesAt(reply, 'error'))[0] ?? 'the reply has no action');
  }
  const milter = valuesAt(reply, 'milter');
  if (valuesAt(milter, 'no_action').includes(true)) return 'no action';
  const [instead] = stringsIn(valuesAt(action === 'reject' ? [milter, reply] : reply, 'reject'));
  if (instead === 'discard' || instead === 'quarantine') return instead;
  // rspamd's configuration also spells actions as `add_header` and `soft_reject`.
  return action.replaceAll('_', ' ');
}

function refusalFor(action: string, reason: string): SmtpReply | null {
  const line = reason
    .replace(/\p{Cc}+/gu, ' ')
    .trim()
    .slice(0, REASON_LENGTH_MAX);
  if (action === 'reject') return new SmtpReply(554, `5.7.1 ${line || 'Spam message rejected'}`);
  if (action === 'soft reject') return new SmtpReply(451, `4.7.1 ${line || 'Try again later'}`);
  return null;
}

/** All positions of one header name refer to the original message, so they form one change. */
function headerRemovals(tables: unknown): HeaderChange[] {
  const byName = new Map(stringsIn(tables).map((name) => [name.toLowerCase(), [0]]));
  for (const [name, positions] of tableEntries(tables)) {
    const key = name.toLowerCase();
    byName.set(key, [...(byName.get(key) ?? []), ...numbersIn(positions).filter(Number.isInteger)]);
  }
  return [...byName].map(([name, positions]) => ({ do: 'remove', name, positions }));
}

function headerInsertions(tables: unknown): HeaderChange[] {
  return tableEntries(tables).flatMap(([name, headers]) =>
    flatten(headers).flatMap((header) => {
      const [at] = numbersIn([valuesAt(header, 'order'), valuesAt(header, 'index')]);
      return stringsIn([header, valuesAt(header, 'value')]).map((value) => insert(name, value, at));
    }),
  );
}

/** `greylist` changes nothing: rspamd's greylist module answers `soft reject` when it defers. */
function spamMarksFor(action: string, reply: unknown): HeaderChange[] {
  const [subject] = stringsIn(valuesAt(reply, 'subject'));
  if (action === 'rewrite subject' && subject !== undefined) {
    return [{ do: 'replace', name: 'Subject', value: subject }];
  }
  if (action !== 'add header') return [];
  const custom = valuesAt(valuesAt(reply, 'milter'), 'spam_header');
  const marks = headerInsertions(custom);
  if (marks.length === 0) marks.push(insert(SPAM_HEADER, stringsIn(custom)[0] ?? 'Yes'));
  return [...headerRemovals(marks.map(({ name }) => name)), ...marks];
}

function insert(name: string, value: string, at = -1): HeaderChange {
  return { do: 'insert', name, value, at: Math.trunc(at) };
}

function flatten(value: unknown): unknown[] {
  return Array.isArray(value) ? value.flatMap(flatten) : [value];
}

function tableEntries(tables: unknown): [string, unknown][] {
  return flatten(tables).flatMap((table) =>
    typeof table === 'object' && table !== null ? Object.entries(table) : [],
  );
}

/** Every value that a table, or a list of tables, has under this name. */
function valuesAt(tables: unknown, name: string): unknown[] {
  return tableEntries(tables).flatMap(([key, value]) => (key === name ? flatten(value) : []));
}

function stringsIn(value: unknown): string[] {
  return flatten(value).filter((item) => typeof item === 'string');
}

function numbersIn(value: unknown): number[] {
  return flatten(value).filter((item) => typeof item === 'number');
}
