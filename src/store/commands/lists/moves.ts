// LMOVE, RPOPLPUSH and LMPOP.

import { ListValue } from '../../keyspace/list.js';
import { NULL_ARRAY, type Reply } from '../../resp/reply.js';
import { type PopRequest, parsePop, updateOrDelete } from '../collection-arguments.js';
import { asPopFrom, LIST_POPS } from '../effects.js';
import { SYNTAX } from '../errors.js';
import { admitsMove } from '../full-store.js';
import { countedKeys, key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editList } from '../typed-lookup.js';
import { admitElements } from '../working-memory.js';

export type ListEnd = 'left' | 'right';

function parseListEnd(text: string): ListEnd {
  const word = text.toLowerCase();
  // Literals are faster property keys than a computed string.
  if (word === 'left') return 'left';
  if (word === 'right') return 'right';
  throw SYNTAX;
}

export const PUSH_EVENTS = { left: 'lpush', right: 'rpush' } as const;
export const POP_EVENTS = { left: 'lpop', right: 'rpop' } as const;

/** Takes up to `count` elements from one end, the outermost first. */
export function popMany(
  context: CommandContext,
  key: string,
  list: ListValue,
  options: { readonly end: ListEnd; readonly count: number },
): string[] {
  admitElements(context, list, options.count);
  const values: string[] = [];
  for (let left = Math.min(options.count, list.length); left > 0; left--) {
    values.push((options.end === 'left' ? list.popHead() : list.popTail())!);
  }
  context.onPop?.(key, options.end, values);
  updateOrDelete(context, key, list, POP_EVENTS[options.end]);
  return values;
}

function move(
  context: CommandContext,
  keys: { readonly source: string; readonly destination: string },
  ends: { readonly from: ListEnd; readonly to: ListEnd },
): Reply {
  const source = editList(context, keys.source);
  if (source === undefined) return null;
  const isSame = keys.source === keys.destination;
  const found = isSame ? source : editList(context, keys.destination);
  const value = (ends.from === 'left' ? source.popHead() : source.popTail())!;
  // A rotation takes nothing out of the list.
  if (!isSame) {
    context.onPop?.(keys.source, ends.from, [value], { key: keys.destination, end: ends.to });
  }
  const destination = found ?? new ListValue(context.keyspace.limits);
  if (ends.to === 'left') destination.pushHead(value);
  else destination.pushTail(value);
  context.db.update(keys.destination, destination, PUSH_EVENTS[ends.to]);
  if (isSame) context.db.notify(keys.source, POP_EVENTS[ends.from]);
  else updateOrDelete(context, keys.source, source, POP_EVENTS[ends.from]);
  // A move counts as one change (rdb_changes_since_last_save), as in Redis.
  if (!isSame) context.keyspace.dirty--;
  return value;
}

export function parseMoveEnds(args: Args): { readonly from: ListEnd; readonly to: ListEnd } {
  return { from: parseListEnd(args[3]!), to: parseListEnd(args[4]!) };
}

export function lmove(context: CommandContext, args: Args): Reply {
  return move(context, { source: args[1]!, destination: args[2]! }, parseMoveEnds(args));
}

export function rpoplpush(context: CommandContext, args: Args): Reply {
  return move(context, { source: args[1]!, destination: args[2]! }, { from: 'right', to: 'left' });
}

export const LIST_ENDS: readonly ListEnd[] = ['left', 'right'];

/** Pops from the first list that exists. */
export function popFirstList(context: CommandContext, request: PopRequest<ListEnd>): Reply {
  for (const key of request.keys) {
    const list = editList(context, key);
    if (list !== undefined) return [key, popMany(context, key, list, request)];
  }
  return NULL_ARRAY;
}

function lmpop(context: CommandContext, args: Args): Reply {
  return popFirstList(context, parsePop(args, 1, LIST_ENDS));
}

const row = rowsOf('list');

export const listMoveCommands: readonly Command[] = [
  row('lmove', 5, ['write', 'denyoom'], lmove, {
    keys: [key(1, 'RW access delete'), key(2, 'RW insert')],
    consumes: admitsMove,
    pops: true,
    docs: ['6.2.0', 'O(1)', 'Moves an element from an end of a list to an end of another.'],
  }),
  row('rpoplpush', 3, ['write', 'denyoom'], rpoplpush, {
    keys: [key(1, 'RW access delete'), key(2, 'RW insert')],
    consumes: admitsMove,
    pops: true,
    docs: ['1.2.0', 'O(1)', 'Moves an element from a tail to the head of another list.'],
  }),
  row('lmpop', -4, ['write'], lmpop, {
    keys: [countedKeys(1, 'RW access delete')],
    pops: true,
    effects: asPopFrom(1, LIST_POPS),
    docs: ['7.0.0', 'O(N) for N elements', 'Pops elements from the first list that exists.'],
  }),
];
