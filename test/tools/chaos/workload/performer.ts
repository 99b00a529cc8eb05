// Sends one operation and records its outcome.

import type { Command, Reply } from '../../../harness/resp-client.js';
import type { Guard, Operation } from '../check/history.js';
import type { Session } from '../cluster/ioredis-session.js';
import { outcomeOf } from '../cluster/outcome.js';
import type { Recorder } from './recorder.js';

/** The model's CAS: writes if the old value is as expected (empty for a missing key). */
const CAS_SCRIPT =
  "local v = redis.call('GET', KEYS[1]) or ''; if v ~= ARGV[1] then return 0 end; " +
  "redis.call('SET', KEYS[1], ARGV[2]); return 1";

function onWire(command: Command): Command {
  return command[0] === 'CAS' ? ['EVAL', CAS_SCRIPT, '1', ...command.slice(1)] : command;
}

/**
 * Normalizes a reply: sorts unordered collections, and flattens the objects that ioredis returns.
 */
function normalizeReply(command: Command, reply: Reply): Reply {
  if (command[0] === 'SMEMBERS') return [...(reply as string[])].sort();
  if (command[0] !== 'HGETALL') return reply;
  const flat = Array.isArray(reply) ? (reply as string[]) : Object.entries(reply as object).flat();
  const pairs: [string, string][] = [];
  for (let i = 0; i < flat.length; i += 2) pairs.push([flat[i] as string, flat[i + 1] as string]);
  return pairs.sort(([a], [b]) => (a < b ? -1 : 1)).flat();
}

export interface WorkerContext {
  readonly worker: number;
  readonly node: string;
  readonly session: Session;
  readonly recorder: Recorder;
  /** The operation goes to the checker of list transactions. */
  readonly isTransaction: boolean;
  readonly settled: boolean;
}

function record(
  context: WorkerContext,
  what: { commands: readonly Command[]; guards: readonly Guard[]; call: number },
  result: { replies: readonly Reply[] } | { error: unknown },
): void {
  const { worker, node, settled, recorder } = context;
  const base = { worker, node, settled, ...what };
  const at = performance.now();
  if ('replies' in result) {
    recorder.note(
      { ...base, return: at, outcome: 'ok', replies: result.replies },
      context.isTransaction,
    );
    return;
  }
  const outcome = outcomeOf(result.error);
  if (outcome === 'unexpected') {
    const text = what.commands.map((command) => command.join(' ')).join('; ');
    recorder.unexpected.push(`${node}: ${text}: ${String(result.error)}`);
  }
  const operation: Operation = {
    ...base,
    outcome: outcome === 'definite' ? 'definite' : 'unknown',
    return: outcome === 'definite' ? at : Number.POSITIVE_INFINITY,
    replies: [],
  };
  recorder.note(operation, context.isTransaction);
}

/** Sends one command. Returns its reply, or undefined if there was none. */
export async function perform(
  context: WorkerContext,
  command: Command,
): Promise<Reply | undefined> {
  const what = { commands: [command], guards: [], call: performance.now() };
  try {
    const reply = normalizeReply(command, await context.session.call(onWire(command)));
    record(context, what, { replies: [reply] });
    return reply;
  } catch (error) {
    record(context, what, { error });
    return undefined;
  }
}

export async function performTransaction(
  context: WorkerContext,
  commands: readonly Command[],
  guards: readonly Guard[] = [],
): Promise<void> {
  const what = { commands, guards, call: performance.now() };
  try {
    const replies = await context.session.transaction(commands.map(onWire));
    if (replies === null) context.recorder.counts.aborted++;
    else
      record(context, what, {
        replies: replies.map((reply, i) => normalizeReply(commands[i]!, reply)),
      });
  } catch (error) {
    record(context, what, { error });
  }
}

/**
 * WATCH, GET and the transaction, which may succeed only if the key still has the value that GET
 * returned.
 */
export async function performWatch(
  context: WorkerContext,
  key: string,
  commands: readonly Command[],
): Promise<void> {
  try {
    await context.session.call(['WATCH', key]);
  } catch {
    return;
  }
  const value = await perform(context, ['GET', key]);
  if (value === undefined) return;
  await performTransaction(context, commands, [{ key, value: value as string | null }]);
}
