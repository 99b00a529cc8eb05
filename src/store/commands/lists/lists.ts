// List commands. Removing the last element deletes the key. Commands with several lists are in
// moves.ts.

import { ListValue } from '../../keyspace/list.js';
import { countReads } from '../../keyspace/work.js';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import {
  indexRange,
  negatableInteger,
  nonNegative,
  updateOrDelete,
} from '../collection-arguments.js';
import { copiedRange } from '../element-replies.js';
import { INDEX_OUT_OF_RANGE, NO_SUCH_KEY, SYNTAX, wrongArity } from '../errors.js';
import { key } from '../key-specifications.js';
import { isMissing } from '../no-op-writes.js';
import {
  type Args,
  type Command,
  type CommandContext,
  type Run,
  rowsOf,
  type WriteCondition,
} from '../spec.js';
import { editList, readList } from '../typed-lookup.js';
import { admitItem } from '../working-memory.js';
import { type ListEnd, listMoveCommands, POP_EVENTS, PUSH_EVENTS, popMany } from './moves.js';

const ZERO_RANK = new ErrorReply(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
    'or use negative to start from the end of the list',
);
const NEGATIVE_COUNT = new ErrorReply("ERR COUNT can't be negative");
const NEGATIVE_MAXLEN = new ErrorReply("ERR MAXLEN can't be negative");

function push(end: ListEnd, onlyExisting: boolean): Run {
  return (context, args) => {
    const found = editList(context, args[1]!);
    if (found === undefined && onlyExisting) return 0;
    const list = found ?? new ListValue(context.keyspace.limits);
    list.pushAll(args, 2, end === 'left' ? 'head' : 'tail');
    context.db.update(args[1]!, list, PUSH_EVENTS[end]);
    return list.length;
  };
}

const EXISTING_LIST_CONDITION: WriteCondition = { fails: (args, db) => isMissing(db, args[1]!) };

function pop(end: ListEnd): Run {
  return (context, args) => {
    if (args.length > 3) return wrongArity(args[0]!.toLowerCase());
    const hasCount = args.length === 3;
    const count = hasCount ? nonNegative(args[2]!) : 1;
    const list = editList(context, args[1]!);
    if (list === undefined) return hasCount ? NULL_ARRAY : null;
    if (hasCount) return count === 0 ? [] : popMany(context, args[1]!, list, { end, count });
    const value = end === 'left' ? list.popHead() : list.popTail();
    context.onPop?.(args[1]!, end, [value!]);
    updateOrDelete(context, args[1]!, list, POP_EVENTS[end]);
    return value!;
  };
}

function llen(context: CommandContext, args: Args): Reply {
  return readList(context, args[1]!)?.length ?? 0;
}

function lindex(context: CommandContext, args: Args): Reply {
  const list = readList(context, args[1]!);
  if (list === undefined) return null;
  const index = integer(args[2]!);
  return list.get(index < 0 ? list.length + index : index) ?? null;
}

function lset(context: CommandContext, args: Args): Reply {
  const list = editList(context, args[1]!);
  if (list === undefined) return NO_SUCH_KEY;
  const index = integer(args[2]!);
  const at = index < 0 ? list.length + index : index;
  if (at < 0 || at >= list.length) return INDEX_OUT_OF_RANGE;
  list.set(at, args[3]!);
  context.db.update(args[1]!, list, 'lset');
  return OK;
}

function lrange(context: CommandContext, args: Args): Reply {
  const first = integer(args[2]!);
  const last = integer(args[3]!);
  const list = readList(context, args[1]!);
  if (list === undefined) return [];
  const range = indexRange(first, last, list.length);
  return copiedRange(context, list, range) ?? list.slice(range.start, range.end);
}

function ltrim(context: CommandContext, args: Args): Reply {
  const first = integer(args[2]!);
  const last = integer(args[3]!);
  const list = editList(context, args[1]!);
  if (list === undefined) return OK;
  const { start, end } = indexRange(first, last, list.length);
  list.keep(start, end);
  updateOrDelete(context, args[1]!, list, 'ltrim');
  return OK;
}

function lrem(context: CommandContext, args: Args): Reply {
  const count = integer(args[2]!);
  const list = editList(context, args[1]!);
  if (list === undefined) return 0;
  const limit = count === 0 ? Number.POSITIVE_INFINITY : Math.abs(count);
  const removed = list.removeEqual(args[3]!, limit, count < 0);
  if (removed > 0) updateOrDelete(context, args[1]!, list, 'lrem');
  return removed;
}

function linsert(context: CommandContext, args: Args): Reply {
  const where = args[2]!.toLowerCase();
  if (where !== 'before' && where !== 'after') return SYNTAX;
  const list = editList(context, args[1]!);
  if (list === undefined) return 0;
  const pivot = args[3]!;
  let at = list.length;
  list.search(pivot, false, list.length, (index) => {
    at = index;
    return true;
  });
  countReads(at, pivot);
  if (at === list.length) {
    // Redis may convert the list before it looks for the pivot.
    list.willGrow(args[4]!.length, 1);
    context.db.keep(args[1]!, list);
    return -1;
  }
  list.insertAt(where === 'after' ? at + 1 : at, args[4]!);
  context.db.update(args[1]!, list, 'linsert');
  return list.length;
}

interface LposOptions {
  rank: number;
  /** Null: reply with one position, not an array. 0: all positions. */
  count: number | null;
  /** Elements to compare; 0 for no limit. */
  limit: number;
}

function parseLposOptions(args: Args): LposOptions {
  const position: LposOptions = { rank: 1, count: null, limit: 0 };
  for (let i = 3; i < args.length; i += 2) {
    const word = args[i]!.toLowerCase();
    const text = argument(args, i + 1);
    if (word === 'rank') {
      position.rank = negatableInteger(text);
      if (position.rank === 0) throw ZERO_RANK;
    } else if (word === 'count') {
      position.count = nonNegative(text, NEGATIVE_COUNT);
    } else if (word === 'maxlen') {
      position.limit = nonNegative(text, NEGATIVE_MAXLEN);
    } else {
      throw SYNTAX;
    }
  }
  return position;
}

function lpos(context: CommandContext, args: Args): Reply {
  const { rank, count, limit } = parseLposOptions(args);
  const list = readList(context, args[1]!);
  if (list === undefined) return count === null ? null : [];
  const wanted = count === null ? 1 : count === 0 ? Number.POSITIVE_INFINITY : count;
  const stop = limit === 0 ? list.length : limit;
  const found: number[] = [];
  let skip = Math.abs(rank) - 1;
  const element = args[2]!;
  const read = list.search(element, rank < 0, stop, (distance) => {
    if (skip-- > 0) return false;
    admitItem(context, 0);
    found.push(rank < 0 ? list.length - 1 - distance : distance);
    return found.length >= wanted;
  });
  countReads(read, element);
  return count === null ? (found[0] ?? null) : found;
}

const row = rowsOf('list');

export const listCommands: readonly Command[] = [
  row('lpush', -3, ['write', 'denyoom', 'fast'], push('left', false), {
    supplies: { queue: 'list', argumentsPerElement: 1 },
    keys: [key(1, 'RW insert')],
    docs: ['1.0.0', 'O(N) for N elements', 'Inserts elements at the head, one after another.'],
  }),
  row('rpush', -3, ['write', 'denyoom', 'fast'], push('right', false), {
    supplies: { queue: 'list', argumentsPerElement: 1 },
    keys: [key(1, 'RW insert')],
    docs: ['1.0.0', 'O(N) for N elements', 'Appends elements at the tail.'],
  }),
  row('lpushx', -3, ['write', 'denyoom', 'fast'], push('left', true), {
    keys: [key(1, 'RW insert')],
    condition: EXISTING_LIST_CONDITION,
    docs: ['2.2.0', 'O(N) for N elements', 'Inserts elements at the head if the list exists.'],
  }),
  row('rpushx', -3, ['write', 'denyoom', 'fast'], push('right', true), {
    keys: [key(1, 'RW insert')],
    condition: EXISTING_LIST_CONDITION,
    docs: ['2.2.0', 'O(N) for N elements', 'Appends elements at the tail if the list exists.'],
  }),
  row('lpop', -2, ['write', 'fast'], pop('left'), {
    keys: [key(1, 'RW access delete')],
    pops: true,
    docs: ['1.0.0', 'O(N) for N elements', 'Removes elements from the head and returns them.'],
  }),
  row('rpop', -2, ['write', 'fast'], pop('right'), {
    keys: [key(1, 'RW access delete')],
    pops: true,
    docs: ['1.0.0', 'O(N) for N elements', 'Removes elements from the tail and returns them.'],
  }),
  row('llen', 2, ['readonly', 'fast'], llen, {
    keys: [key(1, 'RO')],
    docs: ['1.0.0', 'O(1)', 'Counts the elements.'],
  }),
  row('lindex', 3, ['readonly'], lindex, {
    keys: [key(1, 'RO access')],
    docs: ['1.0.0', 'O(N) for N elements', 'Returns the element at an index.'],
  }),
  row('lset', 4, ['write', 'denyoom'], lset, {
    keys: [key(1, 'RW update')],
    docs: ['1.0.0', 'O(N) for N elements', 'Replaces the element at an index.'],
  }),
  row('lrange', 4, ['readonly'], lrange, {
    keys: [key(1, 'RO access')],
    docs: ['1.0.0', 'O(N) for N elements', 'Returns the elements between two indexes.'],
  }),
  row('ltrim', 4, ['write'], ltrim, {
    keys: [key(1, 'RW delete')],
    docs: ['1.0.0', 'O(N) for N elements', 'Removes the elements outside of two indexes.'],
  }),
  row('lrem', 4, ['write'], lrem, {
    keys: [key(1, 'RW delete')],
    docs: ['1.0.0', 'O(N) for N elements', 'Removes elements equal to a value.'],
  }),
  row('linsert', 5, ['write', 'denyoom'], linsert, {
    keys: [key(1, 'RW insert')],
    docs: ['2.2.0', 'O(N) for N elements', 'Inserts an element before or after another.'],
  }),
  row('lpos', -3, ['readonly'], lpos, {
    keys: [key(1, 'RO access')],
    docs: ['6.0.6', 'O(N) for N elements', 'Returns the indexes of elements equal to a value.'],
  }),
  ...listMoveCommands,
];
