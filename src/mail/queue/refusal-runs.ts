// Remembers the last few mailboxes or messages that a destination has refused. Many different ones
// in a row show that it refuses us, whatever its replies say.

import { hash } from 'node:crypto';

/** The digest of a mailbox or message, and the time of its refusal. The latest comes first. */
export type RefusalRun = readonly (readonly [digest: string, at: number])[];

/** So many different mailboxes are rarely full or busy without a delivery in between. */
export const DEFERRED_MAILBOXES = 5;
export const REJECTED_MESSAGES = 10;
const DIGEST_LENGTH = 5;

export function runOf(names: readonly string[], at: number): RefusalRun {
  const digestOf = (name: string): string =>
    hash('sha256', name.toLowerCase(), 'base64url').slice(0, DIGEST_LENGTH);
  return names.map((name) => [digestOf(name), at]);
}

/** Keeps the `max` latest entries that differ. */
export function mergeRuns(a: RefusalRun, b: RefusalRun, max: number): RefusalRun {
  const oldestFirst = [...a, ...b].sort(([, one], [, other]) => one - other);
  return [...new Map(oldestFirst)].sort(([, one], [, other]) => other - one).slice(0, max);
}

export function refusedSince(run: RefusalRun, time: number): RefusalRun {
  return run.filter(([, at]) => at > time);
}
