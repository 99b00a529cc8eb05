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
function normal(command: Command, reply: Reply): Reply {
  if (command[0] === 'SMEMBERS') return [...(reply as string[])].sort();
  if (command[0] !== 'HGETALL') return reply;
  const flat = Array.isArray(reply) ? (reply as string[]) : Object.entries(reply as object).flat();
  const pairs: [string, string][] = [];
  for (let i = 0; i < flat.length; i += 2) pairs.push([flat[i] as string, flat[i + 1] as string]);
  return pairs.sort(([a], [b]) => (a < b ? -1 : 1)).flat();
}

export interface Scene {
  readonly worker: number;
  readonly node: string;
  readonly session: Session;
  readonly recorder: Recorder;
  /** The operation goes to the checker of list transactions. */
  readonly isTransaction: boolean;
  readonly settled: boolean;
}

function record(
  scene: Scene,
  what: { commands: readonly Command[]; guards: readonly Guard[]; call: number },
  result: { replies: readonly Reply[] } | { error: unknown },
): void {
  const { worker, node, settled, recorder } = scene;
  const base = { worker, node, settled, ...what };
  const at = performance.now();
  if ('replies' in result) {
    recorder.note(
      { ...base, return: at, outcome: 'ok', replies: result.replies },
      scene.isTransaction,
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
  recorder.note(operation, scene.isTransaction);
}

/** Sends one command. Returns its reply, or undefined if there was none. */
export async function perform(scene: Scene, command: Command): Promise<Reply | undefined> {
  const what = { commands: [command], guards: [], call: performance.now() };
  try {
    const reply = normal(command, await scene.session.call(onWire(command)));
    record(scene, what, { replies: [reply] });
    return reply;
  } catch (error) {
    record(scene, what, { error });
    return undefined;
  }
}

export async function performTransaction(
  scene: Scene,
  commands: readonly Command[],
  guards: readonly Guard[] = [],
): Promise<void> {
  const what = { commands, guards, call: performance.now() };
  try {
    const replies = await scene.session.transaction(commands.map(onWire));
    if (replies === null) scene.recorder.counts.aborted++;
    else record(scene, what, { replies: replies.map((reply, i) => normal(commands[i]!, reply)) });
  } catch (error) {
    record(scene, what, { error });
  }
}

/**
 * WATCH, GET and the transaction, which may succeed only if the key still has the value that GET
 * returned.
 */
export async function performWatch(
  scene: Scene,
  key: string,
  commands: readonly Command[],
): Promise<void> {
  try {
    await scene.session.call(['WATCH', key]);
  } catch {
    return;
  }
  const value = await perform(scene, ['GET', key]);
  if (value === undefined) return;
  await performTransaction(scene, commands, [{ key, value: value as string | null }]);
}
