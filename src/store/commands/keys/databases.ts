// Commands on whole databases.

import { KEY_LAYOUT_LEVEL, SCRIPT_SWAP_LEVEL } from '../../../base/feature-levels.js';
import type { Database } from '../../keyspace/database.js';
import { DATABASE_COUNT } from '../../keyspace/keyspace.js';
import { countReads } from '../../keyspace/work.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { int32 } from '../arguments.js';
import { asRequest } from '../effects.js';
import { DATABASE_OUT_OF_RANGE, IMPORT_IN_PROGRESS, KEY_IS_EXPORTED, SYNTAX } from '../errors.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { noteFlushedLists } from './flushed-lists.js';
import { markFlushedMail } from './flushed-mail.js';

const INVALID_FIRST_DB = new ErrorReply('ERR invalid first DB index');
const INVALID_SECOND_DB = new ErrorReply('ERR invalid second DB index');
const FLUSH_MODES: ReadonlySet<string> = new Set(['sync', 'async']);

/** Like Redis, counts unreclaimed expired keys, except in scripts below KEY_LAYOUT_LEVEL. */
function dbsize(context: CommandContext): Reply {
  const { db, now } = context;
  if (!context.inScript || context.level >= KEY_LAYOUT_LEVEL || db.volatileSize === 0)
    return db.size;
  let live = 0;
  for (const _key of db.unorderedKeys(now)) live++;
  countReads(4 * live);
  return live;
}

/** SYNC and ASYNC behave alike, because the garbage collector frees the memory. */
function checkFlushMode(args: Args): void {
  if (args.length === 1) return;
  if (args.length > 2 || !FLUSH_MODES.has(args[1]!.toLowerCase())) throw SYNTAX;
}

function checkWritable(databases: readonly Database[]): void {
  if (databases.some(({ hasImport }) => hasImport)) throw IMPORT_IN_PROGRESS;
  if (databases.some(({ hasReadOnlyKeys }) => hasReadOnlyKeys)) throw KEY_IS_EXPORTED;
}

/** An operator who flushes a trial import wants to import again. */
function forgetImports(context: CommandContext, databases: readonly Database[]): void {
  const { transfers, keyspace } = context;
  if (!transfers?.records.length) return;
  keyspace.savepoint.protect(transfers);
  transfers.forget(
    ({ kind, db }) => kind === 'import' && databases.includes(keyspace.database(db)),
  );
}

function flush(context: CommandContext, databases: readonly Database[]): void {
  const { keyspace, now } = context;
  checkWritable(databases);
  keyspace.savepoint.protect(keyspace.massDeletions);
  context.feeds?.beforeFlush(databases);
  markFlushedMail(context, databases);
  noteFlushedLists(context, databases);
  forgetImports(context, databases);
  for (const { index, size } of databases) {
    if (size > 0) keyspace.massDeletions.flushedAt.set(index, now);
  }
  keyspace.flush(databases);
}

function flushdb(context: CommandContext, args: Args): Reply {
  checkFlushMode(args);
  flush(context, [context.db]);
  return OK;
}

function flushall(context: CommandContext, args: Args): Reply {
  checkFlushMode(args);
  flush(context, context.keyspace.databases);
  return OK;
}

function swapdb(context: CommandContext, args: Args): Reply {
  const first = int32(args[1]!, INVALID_FIRST_DB);
  const second = int32(args[2]!, INVALID_SECOND_DB);
  const beyond = (index: number): boolean => index < 0 || index >= DATABASE_COUNT;
  if (beyond(first) || beyond(second)) throw DATABASE_OUT_OF_RANGE;
  const { keyspace } = context;
  const a = keyspace.database(first);
  const b = keyspace.database(second);
  checkWritable([a, b]);
  // Emitting an event per key would take far longer than the fuel charged to the script covers.
  const changesAll = context.inScript && context.level >= SCRIPT_SWAP_LEVEL;
  if (a === b) return OK;
  context.feeds?.beforeSwap(a, b);
  keyspace.swap(a, b, changesAll);
  return OK;
}

const row = rowsOf('server');

export const databaseCommands: readonly Command[] = [
  row('dbsize', 1, ['readonly', 'fast'], dbsize, {
    categories: ['+keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:agg_sum'],
    databases: (_args, selected) => [selected],
    docs: ['1.0.0', 'O(1)', 'Counts the keys of the database.'],
  }),
  row('flushdb', -1, ['write'], flushdb, {
    audited: true,
    categories: ['+dangerous', '+keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    databases: (_args, selected) => [selected],
    effects: asRequest,
    docs: ['1.0.0', 'O(1)', 'Deletes all keys of the database.'],
  }),
  row('flushall', -1, ['write'], flushall, {
    audited: true,
    categories: ['+dangerous', '+keyspace'],
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    databases: () => Array.from({ length: DATABASE_COUNT }, (_, i) => i),
    effects: asRequest,
    docs: ['1.0.0', 'O(1)', 'Deletes all keys of all databases.'],
  }),
  row('swapdb', 3, ['write', 'fast'], swapdb, {
    audited: true,
    categories: ['+dangerous', '+keyspace'],
    databases: (args) => args.slice(1).map(Number),
    docs: ['4.0.0', 'O(1)', 'Exchanges two databases.'],
  }),
];
