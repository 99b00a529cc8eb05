// FUNCTION and FCALL. All members have the same libraries: LOAD, RESTORE, DELETE and FLUSH change
// them through the log. FCALL_RO runs on one node.

import { FUNCTIONS_LEVEL } from '../../../base/feature-levels.js';
import { globMatches } from '../../../base/text/glob.js';
import { ErrorReply, MapReply, OK, type Reply, SetReply, SimpleString } from '../../resp/reply.js';
import { dumpLibraries, restoreLibraries } from '../../storage/rdb/dump.js';
import { asRequest } from '../effects.js';
import { NOT_BUSY } from '../errors.js';
import { countedKeys } from '../key-specifications.js';
import {
  type Command,
  type CommandContext,
  type FunctionLibrary,
  type RestorePolicy,
  type Run,
  rowsOf,
} from '../spec.js';
import { EVAL_FLAGS, FIRST_KEY_INDEX, keyCount, scriptingOf } from './scripting.js';

const NOT_FOUND = new ErrorReply('ERR Function not found');
const NO_LIBRARY = new ErrorReply('ERR Library not found');
const BAD_KEY_COUNT = new ErrorReply('ERR Bad number of keys provided');
const BAD_FLUSH_MODE = new ErrorReply('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
const NO_LIBRARY_NAME = new ErrorReply('ERR library name argument was not given');
const BAD_RESTORE_POLICY = new ErrorReply(
  'ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.',
);

function fcall(readOnly: boolean): Run {
  return (context, args): Reply => {
    const { functions } = scriptingOf(context);
    if (functions.rightsOf(args[1]!) === null) throw NOT_FOUND;
    if (!/^(0|-?[1-9]\d{0,17})$/.test(args[2]!)) throw BAD_KEY_COUNT;
    const count = keyCount(args);
    const keys = args.slice(FIRST_KEY_INDEX, FIRST_KEY_INDEX + count);
    return functions.run(context, args[1]!, keys, args.slice(FIRST_KEY_INDEX + count), readOnly);
  };
}

function functionLoad(context: CommandContext, args: readonly string[]): Reply {
  const options = args.slice(2, -1);
  const unknown = options.find((option) => !/^replace$/i.test(option));
  if (unknown !== undefined) throw new ErrorReply(`ERR Unknown option given: ${unknown}`);
  return scriptingOf(context).functions.add(args.at(-1)!, options.length > 0);
}

function functionDelete(context: CommandContext, args: readonly string[]): Reply {
  if (!scriptingOf(context).functions.delete(args[2]!)) throw NO_LIBRARY;
  return OK;
}

function functionFlush(context: CommandContext, args: readonly string[]): Reply {
  if (args.length > 3) throw tooManyArguments('flush');
  if (args.length === 3 && !/^a?sync$/i.test(args[2]!)) throw BAD_FLUSH_MODE;
  scriptingOf(context).functions.flush();
  return OK;
}

function tooManyArguments(name: string): ErrorReply {
  return new ErrorReply(
    `ERR unknown subcommand or wrong number of arguments for '${name}'. Try FUNCTION HELP.`,
  );
}

function functionDump(context: CommandContext): Reply {
  return dumpLibraries(scriptingOf(context).functions.libraries.map(({ code }) => code));
}

function functionRestore(context: CommandContext, args: readonly string[]): Reply {
  if (args.length > 4) throw tooManyArguments('restore');
  const policy = (args[3] ?? 'append').toLowerCase();
  if (!/^(flush|append|replace)$/.test(policy)) throw BAD_RESTORE_POLICY;
  const codes = restoreLibraries(args[2]!);
  if (typeof codes === 'string') throw new ErrorReply(`ERR ${codes}`);
  scriptingOf(context).functions.restore(codes, policy as RestorePolicy);
  return OK;
}

function functionList(context: CommandContext, args: readonly string[]): Reply {
  let withCode = false;
  let pattern: string | null = null;
  for (let i = 2; i < args.length; i++) {
    const option = args[i]!.toUpperCase();
    if (option === 'WITHCODE' && !withCode) withCode = true;
    else if (option === 'LIBRARYNAME' && pattern === null) {
      pattern = args[++i] ?? null;
      if (pattern === null) throw NO_LIBRARY_NAME;
    } else throw new ErrorReply(`ERR Unknown argument ${args[i]}`);
  }
  return scriptingOf(context)
    .functions.libraries.filter(({ name }) => pattern === null || globMatches(pattern, name, true))
    .map((library) => libraryReply(library, withCode));
}

function libraryReply({ name, functions, code }: FunctionLibrary, withCode: boolean): Reply {
  const rows = functions.map((each) => {
    const flags = new SetReply(each.flags.map((flag) => new SimpleString(flag)));
    return new MapReply(['name', each.name, 'description', each.description, 'flags', flags]);
  });
  const fields: Reply[] = ['library_name', name, 'engine', 'LUA', 'functions', rows];
  return new MapReply(withCode ? [...fields, 'library_code', code] : fields);
}

function functionStats(context: CommandContext): Reply {
  const { libraryCount, functionCount } = scriptingOf(context).functions;
  const lua = new MapReply(['libraries_count', libraryCount, 'functions_count', functionCount]);
  return new MapReply(['running_script', null, 'engines', new MapReply(['LUA', lua])]);
}

const row = rowsOf('scripting');

const ALL_SHARDS_TIPS = ['request_policy:all_shards', 'response_policy:all_succeeded'];

export const functionCommands: readonly Command[] = [
  row('fcall', -3, EVAL_FLAGS, fcall(false), {
    differs: 'Each call starts with the library variables as they were after `FUNCTION LOAD`.',
    keys: [countedKeys(2, 'RW access update')],
    logged: true,
    level: FUNCTIONS_LEVEL,
    docs: ['7.0.0', 'Depends on the function', 'Runs a function on all members.'],
  }),
  row('fcall_ro', -3, ['readonly', ...EVAL_FLAGS], fcall(true), {
    keys: [countedKeys(2, 'RO access')],
    categories: ['-read'],
    level: FUNCTIONS_LEVEL,
    docs: [
      '7.0.0',
      'Depends on the function',
      'Runs a function that does not write, on this node.',
    ],
  }),
  row('function|load', -3, ['write', 'denyoom', 'noscript'], functionLoad, {
    changesCommon: true,
    tips: ALL_SHARDS_TIPS,
    level: FUNCTIONS_LEVEL,
    effects: asRequest,
    docs: ['7.0.0', 'O(N) for N bytes', 'Adds a library of functions and returns its name.'],
  }),
  row('function|restore', -3, ['write', 'denyoom', 'noscript'], functionRestore, {
    changesCommon: true,
    tips: ALL_SHARDS_TIPS,
    level: FUNCTIONS_LEVEL,
    effects: asRequest,
    docs: ['7.0.0', 'O(N) for N bytes', 'Adds the libraries that FUNCTION DUMP returned.'],
  }),
  row('function|delete', 3, ['write', 'noscript'], functionDelete, {
    changesCommon: true,
    tips: ALL_SHARDS_TIPS,
    effects: asRequest,
    docs: ['7.0.0', 'O(N) for N functions', 'Deletes a library with its functions.'],
  }),
  row('function|flush', -2, ['write', 'noscript'], functionFlush, {
    changesCommon: true,
    tips: ALL_SHARDS_TIPS,
    effects: asRequest,
    docs: ['7.0.0', 'O(N) for N functions', 'Deletes all libraries.'],
  }),
  row('function|list', -2, ['noscript'], functionList, {
    tips: ['nondeterministic_output_order'],
    docs: ['7.0.0', 'O(N) for N functions', 'Lists the libraries and their functions.'],
  }),
  row('function|dump', 2, ['noscript'], functionDump, {
    docs: ['7.0.0', 'O(N) for N bytes', 'Returns all libraries, for FUNCTION RESTORE.'],
  }),
  row('function|stats', 2, ['noscript', 'allow_busy'], functionStats, {
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
    docs: ['7.0.0', 'O(N) for N libraries', 'Counts libraries and functions; none is running.'],
  }),
  row('function|kill', 2, ['noscript', 'allow_busy'], () => NOT_BUSY, {
    tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
    docs: ['7.0.0', 'O(1)', 'Always fails: no function runs between two commands.'],
  }),
];
