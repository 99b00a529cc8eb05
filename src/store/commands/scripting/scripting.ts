// EVAL, EVALSHA, their read-only forms, and SCRIPT. All members have the same script cache: EVAL
// and SCRIPT LOAD add to it through the log. The read-only forms run on one node and add nothing.

import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import { NOT_BUSY, TOO_MANY_KEYS } from '../errors.js';
import { countedKeys } from '../key-specifications.js';
import { type Command, type CommandContext, type Run, rowsOf, type ScriptHost } from '../spec.js';
import type { CachedScript } from './shebang.js';

export const NO_SCRIPT = new ErrorReply('NOSCRIPT No matching script. Please use EVAL.');
const NOT_CACHED = new ErrorReply('NOSCRIPT No matching script.');
const NEGATIVE_KEYS = new ErrorReply("ERR Number of keys can't be negative");
const UNAVAILABLE = new ErrorReply('ERR scripting is not available in this process');
const BAD_FLUSH_MODE = new ErrorReply('ERR SCRIPT FLUSH only support SYNC|ASYNC option');

export const FIRST_KEY_INDEX = 3;

export function scriptingOf(context: CommandContext): ScriptHost {
  if (context.scripting === null) throw UNAVAILABLE;
  return context.scripting;
}

/** The number of keys; throws if there are fewer arguments. */
export function keyCount(args: readonly string[]): number {
  const count = integer(args[2]!);
  if (count > args.length - FIRST_KEY_INDEX) throw TOO_MANY_KEYS;
  if (count < 0) throw NEGATIVE_KEYS;
  return count;
}

type ScriptFinder = (scripting: ScriptHost, argument: string) => CachedScript;

const findByBody: ScriptFinder = (scripting, body) => scripting.prepare(body);

const findBySha: ScriptFinder = (scripting, sha) => {
  const script = scripting.cache.find(sha);
  if (script === undefined) throw NO_SCRIPT;
  return script;
};

function evalCommand(find: ScriptFinder, readOnly: boolean): Run {
  return (context, args): Reply => {
    const scripting = scriptingOf(context);
    if (find === findBySha && args[1]!.length !== 40) throw NO_SCRIPT;
    const behindKeys = FIRST_KEY_INDEX + keyCount(args);
    const script = find(scripting, args[1]!);
    const keys = sliceArgs(args, FIRST_KEY_INDEX, behindKeys);
    return scripting.run(context, script, keys, sliceArgs(args, behindKeys, args.length), readOnly);
  };
}

/** For a few arguments, a loop is faster than `slice`. */
function sliceArgs(args: readonly string[], start: number, end: number): string[] {
  const part: string[] = new Array(end - start);
  for (let i = start; i < end; i++) part[i - start] = args[i]!;
  return part;
}

function scriptLoad(context: CommandContext, args: readonly string[]): Reply {
  const scripting = scriptingOf(context);
  const script = scripting.prepare(args[2]!);
  scripting.cache.pin(script);
  return script.sha;
}

function scriptExists(context: CommandContext, args: readonly string[]): Reply {
  const scripting = scriptingOf(context);
  return args.slice(2).map((sha) => (scripting.cache.has(sha) ? 1 : 0));
}

function scriptShow(context: CommandContext, args: readonly string[]): Reply {
  const script = scriptingOf(context).cache.find(args[2]!);
  if (script === undefined) throw NOT_CACHED;
  return script.body;
}

function scriptFlush(context: CommandContext, args: readonly string[]): Reply {
  const mode = args[2]?.toLowerCase();
  if (args.length > 3 || (mode !== undefined && mode !== 'sync' && mode !== 'async')) {
    throw BAD_FLUSH_MODE;
  }
  scriptingOf(context).flush();
  return OK;
}

const COMPLEXITY = 'Depends on the script';
export const EVAL_FLAGS = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys'] as const;

const row = rowsOf('scripting');

export const scriptCommands: readonly Command[] = [
  row('eval', -3, EVAL_FLAGS, evalCommand(findByBody, false), {
    differs:
      'A script that exceeds [its budget](../use/compatibility.md#scripts) is stopped and undone.',
    keys: [countedKeys(2, 'RW access update')],
    logged: true,
    docs: ['2.6.0', COMPLEXITY, 'Runs a Lua script on all members.'],
  }),
  row('evalsha', -3, EVAL_FLAGS, evalCommand(findBySha, false), {
    keys: [countedKeys(2, 'RW access update')],
    logged: true,
    docs: ['2.6.0', COMPLEXITY, 'Runs a cached Lua script on all members.'],
  }),
  row('eval_ro', -3, ['readonly', ...EVAL_FLAGS], evalCommand(findByBody, true), {
    keys: [countedKeys(2, 'RO access')],
    categories: ['-read'],
    docs: ['7.0.0', COMPLEXITY, 'Runs a Lua script that does not write, on this node only.'],
  }),
  row('evalsha_ro', -3, ['readonly', ...EVAL_FLAGS], evalCommand(findBySha, true), {
    keys: [countedKeys(2, 'RO access')],
    categories: ['-read'],
    docs: ['7.0.0', COMPLEXITY, 'Runs a cached Lua script that does not write, on this node only.'],
  }),
  row('script|load', 3, ['noscript', 'stale'], scriptLoad, {
    differs: 'It is refused above [a limit](scripts.md#script-cache).',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    logged: true,
    docs: ['2.6.0', 'O(N) for N bytes', 'Adds a Lua script to the cache and returns its SHA1.'],
  }),
  row('script|flush', -2, ['noscript'], scriptFlush, {
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    logged: true,
    docs: ['2.6.0', 'O(N) for N scripts', 'Removes all scripts from the cache.'],
  }),
  row('script|exists', -3, ['noscript'], scriptExists, {
    tips: ['request_policy:all_shards', 'response_policy:agg_logical_and'],
    docs: ['2.6.0', 'O(N) for N scripts', 'Returns which of the scripts are cached.'],
  }),
  row('script|show', 3, ['noscript', 'stale'], scriptShow, {
    docs: ['8.0.0', 'O(1)', 'Returns the text of a cached script.'],
  }),
  row('script|kill', 2, ['noscript', 'allow_busy'], () => NOT_BUSY, {
    tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
    docs: ['2.6.0', 'O(1)', 'Always fails: no script runs between two commands.'],
  }),
];
