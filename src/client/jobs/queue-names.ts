// Validates queue names. Any client can write to the queue list and to queue keys, so one invalid
// queue must not break the listing of the others.

import { OperationalError } from '../../base/errors.js';
import { isWrongTypeError } from '../../base/protocol/error-replies.js';
import { invalidJobError } from './job.js';
import { NO_STATS, type QueueStats } from './queue-view.js';

export function isQueueName(name: string): boolean {
  return /^[\w.:-]{1,100}$/.test(name);
}

/** Returns the name if it is valid, and otherwise throws E_JOB. */
export function queueName(name: string): string {
  if (isQueueName(name)) return name;
  const expected = '1 to 100 letters, digits or . : _ -';
  throw invalidJobError(`name of a queue must be ${expected}, not ${displayName(name)}`);
}

const SHOWN_CHARS_MAX = 40;

/** Formats a name for display. Invalid names are quoted, escaped and truncated. */
export function displayName(name: string): string {
  if (isQueueName(name)) return name;
  const start = name.length > SHOWN_CHARS_MAX ? `${name.slice(0, SHOWN_CHARS_MAX)}...` : name;
  return JSON.stringify(start).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

export interface StatsOrProblem extends QueueStats {
  /** Why the statistics could not be read. If set, all counts are 0. */
  readonly problem?: string;
}

/** Reports an invalid name or overwritten key as `problem`. Other errors are rethrown. */
export async function statsOrProblem(read: () => Promise<QueueStats>): Promise<StatsOrProblem> {
  try {
    return await read();
  } catch (error) {
    const isName = error instanceof OperationalError && error.code === 'E_JOB';
    if (isName) return { ...NO_STATS, problem: 'this is not the name of a queue' };
    if (!isWrongTypeError(error)) throw error;
    return { ...NO_STATS, problem: 'another program has overwritten one of its keys' };
  }
}
