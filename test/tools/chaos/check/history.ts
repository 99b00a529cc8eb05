// A history: the operations as clients observed them. Times are ms on the monotonic clock of the
// test process. An operation is atomic: one command, one script, or the body of one MULTI.

import type { Command, Reply } from '../../../harness/resp-client.js';

/**
 * `ok`: there was a reply. `unknown`: it may have been executed, or may be later. `definite`: the
 * server promised that it was not executed and never will be.
 */
export type Outcome = 'ok' | 'unknown' | 'definite';

/**
 * The value of a watched key as read before the transaction. EXEC may succeed only if it is still
 * the same.
 */
export interface Guard {
  readonly key: string;
  readonly value: string | null;
}

export interface Operation {
  readonly worker: number;
  readonly node: string;
  readonly commands: readonly Command[];
  readonly guards: readonly Guard[];
  readonly call: number;
  /** Infinity if there was no reply. */
  readonly return: number;
  readonly outcome: Outcome;
  /** One per command; empty unless the outcome is `ok`. */
  readonly replies: readonly Reply[];
  /** A final read. All deadlines set before it have passed, so expired keys must be gone. */
  readonly settled: boolean;
}

/** One line of a report about an operation. */
export function describe(operation: Operation): string {
  const { worker, node, commands, guards, call, outcome, replies } = operation;
  const end = operation.return === Number.POSITIVE_INFINITY ? '...' : operation.return.toFixed(1);
  const body = commands.map((command) => command.join(' ')).join('; ');
  const watched = guards.map(({ key, value }) => `[${key} was ${value}] `).join('');
  const answer = outcome === 'ok' ? JSON.stringify(replies) : outcome;
  return `${call.toFixed(1)}-${end} w${worker}@${node} ${watched}${body} -> ${answer}`;
}
