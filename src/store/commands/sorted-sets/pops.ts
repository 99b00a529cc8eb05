// ZPOPMIN, ZPOPMAX and ZMPOP.

import type { SortedSetValue } from '../../keyspace/sorted-set.js';
import { DoubleReply, NULL_ARRAY, PairsReply, type Reply } from '../../resp/reply.js';
import { nonNegative, type PopRequest, parsePop, updateOrDelete } from '../collection-arguments.js';
import { asPopFrom, SCORE_POPS } from '../effects.js';
import { pairsOf } from '../element-replies.js';
import { SYNTAX } from '../errors.js';
import { countedKeys, key } from '../key-specifications.js';
import {
  type Args,
  type Command,
  type CommandContext,
  type PoppedItem,
  type Run,
  rowsOf,
} from '../spec.js';
import { editSortedSet } from '../typed-lookup.js';
import { admitElements } from '../working-memory.js';

export type ScoreEnd = 'min' | 'max';

/** Removes up to `count` members from one end. Returns member, score, member, score... */
export function popMembers(
  context: CommandContext,
  key: string,
  sortedSet: SortedSetValue,
  options: { readonly end: ScoreEnd; readonly count: number },
): Reply[] {
  const { size } = sortedSet;
  const count = Math.min(options.count, size);
  admitElements(context, sortedSet, count);
  const members: string[] = [];
  const scores: number[] = [];
  if (options.end === 'min') sortedSet.take(0, count, members, scores);
  else sortedSet.take(size - count, size, members, scores);
  const items: PoppedItem[] = [];
  for (let i = 0; i < count; i++) {
    const at = options.end === 'min' ? i : count - 1 - i;
    items.push(members[at]!, new DoubleReply(scores[at]!));
  }
  context.onPop?.(key, 'zset', items);
  updateOrDelete(context, key, sortedSet, options.end === 'min' ? 'zpopmin' : 'zpopmax');
  return items;
}

function pop(end: ScoreEnd): Run {
  return (context, args) => {
    if (args.length > 3) return SYNTAX;
    const count = args.length === 3 ? nonNegative(args[2]!) : 1;
    const sortedSet = editSortedSet(context, args[1]!);
    if (sortedSet === undefined || count === 0) return [];
    const items = popMembers(context, args[1]!, sortedSet, { end, count });
    return args.length === 3 ? new PairsReply(items) : items;
  };
}

export const SCORE_ENDS: readonly ScoreEnd[] = ['min', 'max'];

/** Pops from the first sorted set that exists. */
export function popFirstSortedSet(context: CommandContext, request: PopRequest<ScoreEnd>): Reply {
  for (const key of request.keys) {
    const sortedSet = editSortedSet(context, key);
    // ZMPOP nests the pairs even in RESP2.
    if (sortedSet !== undefined)
      return [key, pairsOf(popMembers(context, key, sortedSet, request))];
  }
  return NULL_ARRAY;
}

function zmpop(context: CommandContext, args: Args): Reply {
  return popFirstSortedSet(context, parsePop(args, 1, SCORE_ENDS));
}

const row = rowsOf('sorted-set');

export const sortedSetPopCommands: readonly Command[] = [
  row('zpopmin', -2, ['write', 'fast'], pop('min'), {
    keys: [key(1, 'RW access delete')],
    pops: true,
    docs: ['5.0.0', 'O(M*log(N)) for M members', 'Pops the members with the lowest scores.'],
  }),
  row('zpopmax', -2, ['write', 'fast'], pop('max'), {
    keys: [key(1, 'RW access delete')],
    pops: true,
    docs: ['5.0.0', 'O(M*log(N)) for M members', 'Pops the members with the highest scores.'],
  }),
  row('zmpop', -4, ['write'], zmpop, {
    keys: [countedKeys(1, 'RW access delete')],
    pops: true,
    effects: asPopFrom(1, SCORE_POPS),
    docs: [
      '7.0.0',
      'O(M*log(N)) for M members',
      'Pops members from the first non-empty sorted set.',
    ],
  }),
];
