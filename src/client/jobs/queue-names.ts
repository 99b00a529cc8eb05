// Names of queues. Any program can write to the list of queues, and to their keys: what is odd
// there must not hide the others.

import { OperationalError } from '../../base/errors.js';
import { invalid } from './job.js';
import { NO_STATS, type QueueStats } from './queue-view.js';
import { isForeignType } from './repair.js';

export function isQueueName(name: string): boolean {
  return /^[\w.:-]{1,100}$/.test(name);
}

/** The name, or throws E_JOB. */
export function queueName(name: string): string {
  if (isQueueName(name)) return name;
  const expected = '1 to 100 letters, digits or . : _ -';
  throw invalid(`name of a queue must be ${expected}, not ${shownName(name)}`);
}

const SHOWN_MAX = 40;

/** Any other name in quotes, in printable ASCII. */
export function shownName(name: string): string {
  if (isQueueName(name)) return name;
  const start = name.length > SHOWN_MAX ? `${name.slice(0, SHOWN_MAX)}...` : name;
  return JSON.stringify(start).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

export interface StatsOrProblem extends QueueStats {
  /** Why they are all 0. */
  readonly problem?: string;
}

/** `read`: opens the queue and reads its statistics. Rejects if the store cannot answer now. */
export async function statsOrProblem(read: () => Promise<QueueStats>): Promise<StatsOrProblem> {
  try {
    return await read();
  } catch (error) {
    const isName = error instanceof OperationalError && error.code === 'E_JOB';
    if (isName) return { ...NO_STATS, problem: 'this is not the name of a queue' };
    if (!isForeignType(error)) throw error;
    return { ...NO_STATS, problem: 'another program has overwritten one of its keys' };
  }
}
