// INCR and similar commands. A safe integer is stored as a number, so that it is parsed only once.

import { addInt64, INT64_MIN, parseInt64 } from '../../../base/text/numbers.js';
import type { StringValue } from '../../keyspace/value.js';
import { countCopy } from '../../keyspace/work.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { NAN_OR_INFINITY, NOT_FLOAT, NOT_INTEGER, OVERFLOW } from '../errors.js';
import { key } from '../key-specifications.js';
import { addLongDouble, isLongDouble } from '../long-double.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editString, textOf } from '../typed-lookup.js';
import { increxCommand } from './increx.js';

const DECREMENT_OVERFLOW = new ErrorReply('ERR decrement would overflow');

/** Returns the text, and charges the script for copying all of it. */
function meteredText(value: StringValue): string {
  const text = textOf(value);
  countCopy(text.length);
  return text;
}

function addToCounter(context: CommandContext, key: string, amount: number | bigint): Reply {
  const value = editString(context, key);
  let old: number | bigint | null = 0;
  if (typeof value === 'number') old = value;
  else if (value !== undefined) old = parseInt64(meteredText(value));
  if (old === null) throw NOT_INTEGER;
  const sum = addInt64(old, amount);
  if (sum === null) throw OVERFLOW;
  context.db.update(key, typeof sum === 'number' ? sum : String(sum), 'incrby');
  return sum;
}

function incr(context: CommandContext, args: Args): Reply {
  return addToCounter(context, args[1]!, 1);
}

function decr(context: CommandContext, args: Args): Reply {
  return addToCounter(context, args[1]!, -1);
}

function incrby(context: CommandContext, args: Args): Reply {
  return addToCounter(context, args[1]!, int64(args[2]!));
}

function decrby(context: CommandContext, args: Args): Reply {
  const amount = int64(args[2]!);
  if (amount === INT64_MIN) throw DECREMENT_OVERFLOW;
  return addToCounter(context, args[1]!, amount === 0 ? 0 : -amount);
}

function incrbyfloat(context: CommandContext, args: Args): Reply {
  const value = editString(context, args[1]!);
  const old = value === undefined ? '0' : meteredText(value);
  if (!isLongDouble(old) || !isLongDouble(args[2]!)) throw NOT_FLOAT;
  const sum = addLongDouble(old, args[2]!);
  if (sum === null) throw NAN_OR_INFINITY;
  context.db.update(args[1]!, sum, 'incrbyfloat');
  return sum;
}

const row = rowsOf('string');

export const counterCommands: readonly Command[] = [
  row('incr', 2, ['write', 'denyoom', 'fast'], incr, {
    keys: [key(1, 'RW access update')],
    docs: ['1.0.0', 'O(1)', 'Adds one to an integer; a missing key counts as 0.'],
  }),
  row('decr', 2, ['write', 'denyoom', 'fast'], decr, {
    keys: [key(1, 'RW access update')],
    docs: ['1.0.0', 'O(1)', 'Subtracts one from an integer; a missing key counts as 0.'],
  }),
  row('incrby', 3, ['write', 'denyoom', 'fast'], incrby, {
    keys: [key(1, 'RW access update')],
    docs: ['1.0.0', 'O(1)', 'Adds to an integer; a missing key counts as 0.'],
  }),
  row('decrby', 3, ['write', 'denyoom', 'fast'], decrby, {
    keys: [key(1, 'RW access update')],
    docs: ['1.0.0', 'O(1)', 'Subtracts from an integer; a missing key counts as 0.'],
  }),
  row('incrbyfloat', 3, ['write', 'denyoom', 'fast'], incrbyfloat, {
    keys: [key(1, 'RW access update')],
    effects: ({ args, reply }, propagate) => propagate(['SET', args[1]!, String(reply), 'KEEPTTL']),
    docs: ['2.6.0', 'O(1)', 'Adds to a decimal number; a missing key counts as 0.'],
  }),
  increxCommand,
];
