// IMPORT: the server side of `helios-cli import`. Each batch names the offset that it continues
// from, so a retried batch is applied only once.

import { EXPORT_LEVEL, IMPORT_LEVEL, PARTIAL_IMPORT_LEVEL } from '../../base/feature-levels.js';
import { DATABASE_COUNT } from '../keyspace/keyspace.js';
import { ErrorReply, type Reply } from '../resp/reply.js';
import { databaseIndex, integer } from './arguments.js';
import { arityMatches } from './catalogue.js';
import { SYNTAX } from './errors.js';
import { noPermission } from './permissions.js';
import {
  type Args,
  type Command,
  type CommandContext,
  type CommandLookup,
  type ImportedCommand,
  type ImportHost,
  type Permissions,
  rowsOf,
} from './spec.js';

const SHARDED_CLUSTER = new ErrorReply(
  'ERR several groups share the keys, and an import needs a single one: move all slots to one ' +
    'group, remove the others, and add them again afterwards',
);
const IMPORT_UNAVAILABLE = new ErrorReply('ERR IMPORT is not available here');
const NEEDS_ALL_KEYS = new ErrorReply(
  'NOPERM IMPORT requires permission to read and RESTORE every key in every database',
);
const EXPORT_NEEDS_ALL_KEYS = new ErrorReply(NEEDS_ALL_KEYS.text.replace('IMPORT', 'EXPORT'));
/** Every write to the database is compared with each prefix. */
const PREFIXES_MAX = 64;
const TOO_MANY_PREFIXES = new ErrorReply(`ERR an import takes at most ${PREFIXES_MAX} prefixes`);
/** Index of the argument of IMPORT APPLY at which the imported commands start. */
const FIRST_COMMAND_INDEX = 6;

/**
 * Returns the error for a restricted user who may not run this IMPORT or EXPORT subcommand, or
 * null. Both lock and delete whole databases, and each carried command needs its own permissions.
 */
export function importRefusal(
  user: Permissions,
  { name, flags }: Command,
  args: readonly string[],
  catalogue: CommandLookup,
): ErrorReply | null {
  const isExport = name.startsWith('export|');
  if (!(isExport || name.startsWith('import|')) || !flags.includes('write')) return null;
  for (let db = 0; db < DATABASE_COUNT; db++) {
    // Only a pattern that matches every key matches the empty key.
    if (!user.readsAllKeys(['restore', '', '0', ''], db))
      return isExport ? EXPORT_NEEDS_ALL_KEYS : NEEDS_ALL_KEYS;
  }
  if (name !== 'import|apply') return null;
  try {
    for (const carried of parseCommands(args.slice(FIRST_COMMAND_INDEX))) {
      const command = catalogue.find(carried.args);
      if (command === null || !arityMatches(command, carried.args.length)) continue;
      const denial = user.denial(command, carried.args, carried.db);
      if (denial !== null) return noPermission(user, command, denial);
    }
    return null;
  } catch (error) {
    if (error instanceof ErrorReply) return error;
    throw error;
  }
}

function importHostOf({ imports }: CommandContext): ImportHost {
  if (imports === undefined) throw IMPORT_UNAVAILABLE;
  return imports;
}

/** Each command is preceded by its database and its argument count. */
function parseCommands(words: readonly string[]): readonly ImportedCommand[] {
  const commands: ImportedCommand[] = [];
  for (let at = 0; at < words.length;) {
    const db = integer(words[at]!);
    const count = integer(words[at + 1] ?? '');
    const args = words.slice(at + 2, at + 2 + count);
    if (count < 1 || args.length < count) throw SYNTAX;
    commands.push({ db, args });
    at += 2 + count;
  }
  return commands;
}

const row = rowsOf('server');
const FLAGS = ['write', 'admin', 'noscript', 'no_multi'] as const;

export const importCommands: readonly Command[] = [
  row('import|begin', -4, FLAGS, beginImport, {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Flushes the target databases and starts an import.'],
  }),
  row('import|part', -5, FLAGS, beginPart, {
    level: PARTIAL_IMPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Starts an import into one database, or into key prefixes.'],
  }),
  row('import|purge', 4, FLAGS, purgeImport, {
    level: PARTIAL_IMPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Deletes some imported keys and returns the next cursor.'],
  }),
  row('import|apply', -6, [...FLAGS, 'denyoom'], applyImport, {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N commands', 'Applies the next batch of an import.'],
  }),
  row('import|follow', 5, FLAGS, followImport, {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Marks the initial copy as complete.'],
  }),
  row('import|end', 4, FLAGS, endImport, {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Completes the import and allows client writes.'],
  }),
  row('import|cancel', 2, FLAGS, (context) => importHostOf(context).cancel(), {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(N) for N keys', 'Cancels the import and flushes its databases.'],
  }),
  row('import|status', 2, ['readonly', 'admin', 'noscript'], importStatus, {
    level: IMPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Returns the progress of the import as JSON.'],
  }),
  row('import|history', 2, ['readonly', 'admin', 'noscript'], importHistory, {
    level: EXPORT_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Returns the finished imports and exports as JSON.'],
  }),
];

function beginImport(context: CommandContext, [, , id, source, ...needed]: Args): Reply {
  if (context.keyspace.isShared) throw SHARDED_CLUSTER;
  const host = importHostOf(context);
  const databases = needed.map((text) => integer(text));
  return host.begin(id!, source!, databases);
}

function beginPart(context: CommandContext, [, , id, source, db, ...prefixes]: Args): Reply {
  if (context.keyspace.isShared) throw SHARDED_CLUSTER;
  if (prefixes.length > PREFIXES_MAX) throw TOO_MANY_PREFIXES;
  const index = databaseIndex(db!);
  if (index instanceof ErrorReply) throw index;
  return importHostOf(context).beginPart(id!, source!, context.keyspace.database(index), prefixes);
}

function purgeImport(context: CommandContext, [, , id, text]: Args): Reply {
  const cursor = integer(text!);
  if (cursor < 0) throw SYNTAX;
  return importHostOf(context).purge(id!, cursor);
}

function applyImport(context: CommandContext, [, , id, from, to, db, ...words]: Args): Reply {
  const commands = parseCommands(words);
  const host = importHostOf(context);
  return host.apply(id!, integer(from!), { offset: integer(to!), db: integer(db!) }, commands);
}

function followImport(context: CommandContext, [, , id, stream, offset]: Args): Reply {
  return importHostOf(context).follow(id!, stream!, integer(offset!));
}

function endImport(context: CommandContext, [, , id, offset]: Args): Reply {
  const host = importHostOf(context);
  const { status } = host;
  const reply = host.end(id!, integer(offset!));
  if (reply instanceof ErrorReply || context.level < EXPORT_LEVEL) return reply;
  const { source, databases, prefixes } = status!;
  for (const db of databases) {
    // The import of a whole server also reserves the databases that the source does not use.
    if (prefixes === undefined && context.keyspace.database(db).size === 0) continue;
    const peer = prefixes === undefined ? `${source}/${db}` : source;
    context.transfers?.add({ kind: 'import', peer, db, prefixes: prefixes ?? [], at: context.now });
  }
  return reply;
}

function importHistory({ transfers }: CommandContext): Reply {
  return JSON.stringify(transfers?.records ?? []);
}

function importStatus(context: CommandContext): Reply {
  return JSON.stringify(importHostOf(context).status);
}
