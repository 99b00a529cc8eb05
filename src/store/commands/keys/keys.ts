// Commands on keys with any type of value. KEYS, SCAN and RANDOMKEY are in scan.ts, expiry in
// expiry.ts, OBJECT in object.ts.

import { BASE_LEVEL, BULK_WORK_LEVEL } from '../../../base/feature-levels.js';
import { isExternalKey } from '../../../base/protocol/mail-on-disk.js';
import type { Database } from '../../keyspace/database.js';
import { ExternalString } from '../../keyspace/external-string.js';
import { RawString } from '../../keyspace/raw-string.js';
import { StreamValue } from '../../keyspace/stream.js';
import { isString, type StringValue, typeName, type Value } from '../../keyspace/value.js';
import { countBytes, countCopy } from '../../keyspace/work.js';
import { OK, type Reply, SimpleString } from '../../resp/reply.js';
import { argument, database } from '../arguments.js';
import { asValues } from '../effects.js';
import {
  KEY_IS_EXPORTED,
  KEY_IS_IMPORTED,
  NO_SUCH_KEY,
  OUT_OF_MEMORY,
  SAME_OBJECT,
  SYNTAX,
} from '../errors.js';
import { key, keysFrom } from '../key-specifications.js';
import { type CommandOption, lastOperand, type OperandCounts, optionsOf } from '../option-list.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { chargeForRead, lengthOf } from '../typed-lookup.js';

function del(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  db.table.prefetch(args);
  let removed = 0;
  for (let i = 1; i < args.length; i++) {
    const key = args[i]!;
    if (db.hasForWrite(key, now) && db.delete(key)) removed++;
    else context.keyspace.dropPops(db.index, key);
  }
  return removed;
}

function exists(context: CommandContext, args: Args): Reply {
  context.db.table.prefetch(args);
  let found = 0;
  for (let i = 1; i < args.length; i++) if (context.db.exists(args[i]!, context.now)) found++;
  return found;
}

function touch(context: CommandContext, args: Args): Reply {
  context.db.table.prefetch(args);
  let found = 0;
  for (let i = 1; i < args.length; i++) {
    if (context.db.slotForRead(args[i]!, context.now) >= 0) found++;
  }
  return found;
}

const TYPE_REPLIES = {
  string: new SimpleString('string'),
  list: new SimpleString('list'),
  set: new SimpleString('set'),
  zset: new SimpleString('zset'),
  hash: new SimpleString('hash'),
  stream: new SimpleString('stream'),
  none: new SimpleString('none'),
};

function typeCommand(context: CommandContext, args: Args): Reply {
  if (!context.db.exists(args[1]!, context.now)) return TYPE_REPLIES.none;
  return TYPE_REPLIES[typeName(context.db.peek(args[1]!, context.now)!)];
}

/** Moves a live key, with its expiry, to another name or database. */
function moveKey(
  context: CommandContext,
  verb: 'rename' | 'move',
  from: string,
  to: { readonly db: Database; readonly key: string },
): void {
  const { db, now } = context;
  const value = db.lookupWrite(from, now)!;
  if (value instanceof ExternalString && !isExternalKey(to.key)) admitToMemory(context, value);
  const at = db.expireAt(from);
  db.delete(from, `${verb}_from`);
  to.db.set(to.key, value, `${verb}_to`, at);
}

/** A rename needs memory if it takes a value off the disk. */
function admitToMemory(context: CommandContext, value: ExternalString): void {
  if (context.keyspace.diskLimit > 0 && context.outOfMemory) throw OUT_OF_MEMORY;
  chargeForRead(context, value);
}

function rename(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  const [, from, to] = args as [string, string, string];
  if (!db.has(from, now)) throw NO_SUCH_KEY;
  if (from !== to) moveKey(context, 'rename', from, { db, key: to });
  return OK;
}

function renamenx(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  const [, from, to] = args as [string, string, string];
  if (!db.has(from, now)) throw NO_SUCH_KEY;
  if (from === to || db.has(to, now)) return 0;
  moveKey(context, 'rename', from, { db, key: to });
  return 1;
}

function move(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  const key = args[1]!;
  const target = database(context, args[2]!);
  if (target === db) throw SAME_OBJECT;
  if (target.isImported(key)) throw KEY_IS_IMPORTED;
  if (target.isExported(key)) throw KEY_IS_EXPORTED;
  if (!db.has(key, now) || target.has(key, now)) return 0;
  moveKey(context, 'move', key, { db: target, key });
  return 1;
}

export const COPY_KEYS = [key(1, 'RO access'), key(2, 'OW update')];
const COPY_OPERAND_COUNTS: OperandCounts = new Map([['db', 1]]);

function optionsOfCopy(args: Args): Iterable<CommandOption> {
  return optionsOf(args, 3, COPY_OPERAND_COUNTS);
}

function databasesOfCopy(args: Args, selected: number): readonly number[] {
  return [selected, ...lastOperand(args, optionsOfCopy(args), 'db').map((at) => Number(args[at]))];
}

function copy(context: CommandContext, args: Args): Reply {
  const { db, now } = context;
  const [, from, to] = args as [string, string, string];
  let target = db;
  let replace = false;
  for (const { word, operandAt } of optionsOfCopy(args)) {
    if (word === 'replace') replace = true;
    else if (word === 'db') target = database(context, argument(args, operandAt));
    else throw SYNTAX;
  }
  if (target === db && from === to) throw SAME_OBJECT;
  if (target !== db && target.isImported(to)) throw KEY_IS_IMPORTED;
  if (target.isExported(to)) throw KEY_IS_EXPORTED;
  context.feeds?.beforeOverwrite(target, to);
  const value = db.lookup(from, now);
  if (value === undefined || (!replace && target.has(to, now))) return 0;
  context.memory.checkAllocation(context.keyspace.bytesOf(value));
  const copied = copyOf(value, context.level);
  target.set(to, copied, 'copy_to', db.expireAt(from));
  return 1;
}

const row = rowsOf('generic');

export const keyCommands: readonly Command[] = [
  row('del', -2, ['write'], del, {
    keys: [keysFrom(1, 'RM delete')],
    deletesKeys: true,
    tips: ['request_policy:multi_shard', 'response_policy:agg_sum'],
    docs: ['1.0.0', 'O(N) for N keys', 'Deletes keys and returns how many existed.'],
  }),
  row('unlink', -2, ['write', 'fast'], del, {
    keys: [keysFrom(1, 'RM delete')],
    deletesKeys: true,
    tips: ['request_policy:multi_shard', 'response_policy:agg_sum'],
    docs: ['4.0.0', 'O(N) for N keys', 'Does the same as DEL.'],
  }),
  row('exists', -2, ['readonly', 'fast'], exists, {
    keys: [keysFrom(1, 'RO')],
    tips: ['request_policy:multi_shard', 'response_policy:agg_sum'],
    docs: ['1.0.0', 'O(N) for N keys', 'Counts how many of the keys exist.'],
  }),
  row('touch', -2, ['readonly', 'fast'], touch, {
    keys: [keysFrom(1, 'RO')],
    tips: ['request_policy:multi_shard', 'response_policy:agg_sum'],
    docs: ['3.2.1', 'O(N) for N keys', 'Marks keys as used now and counts those that exist.'],
  }),
  row('type', 2, ['readonly', 'fast'], typeCommand, {
    keys: [key(1, 'RO')],
    docs: ['1.0.0', 'O(1)', 'Returns the type of a value.'],
  }),
  row('rename', 3, ['write'], rename, {
    keys: [key(1, 'RW access delete'), key(2, 'OW update')],
    docs: ['1.0.0', 'O(1)', 'Renames a key, replacing the one that has the new name.'],
  }),
  row('renamenx', 3, ['write', 'fast'], renamenx, {
    keys: [key(1, 'RW access delete'), key(2, 'OW insert')],
    docs: ['1.0.0', 'O(1)', 'Renames a key if no key has the new name.'],
  }),
  row('move', 3, ['write', 'fast'], move, {
    keys: [key(1, 'RW access update')],
    databases: (args, selected) => [selected, Number(args[2])],
    effects: asValues,
    docs: ['1.0.0', 'O(1)', 'Moves a key to another database.'],
  }),
  row('copy', -3, ['write', 'denyoom'], copy, {
    keys: COPY_KEYS,
    databases: databasesOfCopy,
    effects: asValues,
    docs: ['6.2.0', 'O(N) for N elements', 'Copies a value and its expiry to another key.'],
  }),
];

/** Copies a value with its order and encoding. The feature level determines the work charged. */
export function copyOf(value: Value, level = BASE_LEVEL): Value {
  if (isString(value)) return copyOfString(value);
  // Copying a stream takes time in proportion to its size.
  if (value instanceof StreamValue && level >= BULK_WORK_LEVEL) countBytes(value.bytes);
  return value.copy();
}

function copyOfString(value: StringValue): StringValue {
  countCopy(2 * lengthOf(value));
  return value instanceof RawString ? new RawString(value.toString()) : value;
}
