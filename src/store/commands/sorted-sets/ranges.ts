// Ranges of a sorted set by rank, score or member: reading, counting, storing and removing.

import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { countEdits, countLookups } from '../../keyspace/work.js';
import { DoubleReply, ErrorReply, PairsReply, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { indexRange, store, updateOrDelete } from '../collection-arguments.js';
import { copiedRange, SELECTIONS } from '../element-replies.js';
import { SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { editSortedSet, readSortedSet } from '../typed-lookup.js';
import { admitWorkingBytes } from '../working-memory.js';
import { resultMemberBytes } from './combined-scores.js';
import { memberRange, type RangeFinder, type RankRange, scoreRange } from './scores.js';

const LIMIT_NEEDS_RANGE = new ErrorReply(
  'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
);
const NO_LEX_SCORES = new ErrorReply(
  'ERR syntax error, WITHSCORES not supported in combination with BYLEX',
);

/** ZRANGESTORE holds only this many members as strings at a time. */
const STORED_MEMBERS_PER_STEP = 1024;

type RangeKind = 'rank' | 'score' | 'member';

/** The parts of a range query that the command name fixes. Options supply the rest. */
interface RangeVariant {
  readonly kind?: RangeKind;
  readonly reverse?: boolean;
  /** The source key is then the second argument instead of the first. */
  readonly isStore?: boolean;
}

interface RangeOptions {
  kind: RangeKind | undefined;
  reverse: boolean | undefined;
  withScores: boolean;
  offset: number;
  /** Negative: no limit. */
  limit: number;
}

interface RangeRequest {
  readonly reverse: boolean;
  readonly withScores: boolean;
  readonly find: RangeFinder;
}

function parseRange(args: Args, form: RangeVariant): RangeRequest {
  const keyAt = form.isStore ? 2 : 1;
  const options = parseRangeOptions(args, keyAt + 3, form);
  const kind = options.kind ?? 'rank';
  const reverse = options.reverse ?? false;
  if (options.limit !== -1 && kind === 'rank') throw LIMIT_NEEDS_RANGE;
  if (options.withScores && kind === 'member') throw NO_LEX_SCORES;
  const first = args[keyAt + 1]!;
  const second = args[keyAt + 2]!;
  if (kind === 'rank') {
    const find = rankFinder(integer(first), integer(second), reverse);
    return { reverse, withScores: options.withScores, find };
  }
  const parse = kind === 'score' ? scoreRange : memberRange;
  const whole = reverse ? parse(second, first) : parse(first, second);
  const find: RangeFinder = (sortedSet) => applyLimit(whole(sortedSet), options, reverse);
  return { reverse, withScores: options.withScores, find };
}

function parseRangeOptions(args: Args, from: number, form: RangeVariant): RangeOptions {
  const options: RangeOptions = {
    kind: form.kind,
    reverse: form.reverse,
    withScores: false,
    offset: 0,
    limit: -1,
  };
  for (let i = from; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'withscores' && !form.isStore) {
      options.withScores = true;
    } else if (word === 'limit' && i + 2 < args.length) {
      options.offset = integer(argument(args, i + 1));
      options.limit = integer(argument(args, i + 2));
      i += 2;
    } else if (word === 'rev' && options.reverse === undefined) {
      options.reverse = true;
    } else if ((word === 'byscore' || word === 'bylex') && options.kind === undefined) {
      options.kind = word === 'byscore' ? 'score' : 'member';
    } else {
      throw SYNTAX;
    }
  }
  return options;
}

function rankFinder(first: number, last: number, reverse: boolean): RangeFinder {
  return (sortedSet) => {
    const { start, end } = indexRange(first, last, sortedSet.size);
    return reverse ? { start: sortedSet.size - end, end: sortedSet.size - start } : { start, end };
  };
}

/** Applies LIMIT in the direction of the scan. A negative offset gives an empty range. */
function applyLimit(range: RankRange, options: RangeOptions, reverse: boolean): RankRange {
  const { offset, limit } = options;
  if (offset < 0) return { start: 0, end: 0 };
  const length = Math.max(0, range.end - range.start - offset);
  const kept = limit < 0 ? length : Math.min(limit, length);
  if (!reverse) return { start: range.start + offset, end: range.start + offset + kept };
  return { start: range.end - offset - kept, end: range.end - offset };
}

function readRange(form: RangeVariant): Run {
  return (context, args) => {
    const request = parseRange(args, form);
    const sortedSet = readSortedSet(context, args[1]!);
    if (sortedSet === undefined) return [];
    const { start, end } = request.find(sortedSet);
    const selection = request.withScores ? SELECTIONS.scores : SELECTIONS.names;
    const copied = copiedRange(context, sortedSet, { start, end }, selection, request.reverse);
    if (copied !== null) return copied;
    const members: string[] = [];
    const scores: number[] = [];
    sortedSet.collect(start, end, members, scores);
    if (request.reverse) {
      members.reverse();
      scores.reverse();
    }
    return request.withScores ? withScoresReply(members, scores) : members;
  };
}

function withScoresReply(members: readonly string[], scores: readonly number[]): PairsReply {
  const items: Reply[] = [];
  for (let i = 0; i < members.length; i++) items.push(members[i]!, new DoubleReply(scores[i]!));
  return new PairsReply(items);
}

function zrangestore(context: CommandContext, args: Args): Reply {
  const request = parseRange(args, { isStore: true });
  const sortedSet = readSortedSet(context, args[2]!);
  const result = new SortedSetValue(context.keyspace.limits);
  if (sortedSet !== undefined) {
    const { start, end } = request.find(sortedSet);
    context.legacyAccounting?.admitElements(context, sortedSet, end - start);
    // Each read of a packed set counts work, so it is read at once.
    const step = sortedSet.packed === null ? STORED_MEMBERS_PER_STEP : end - start;
    for (let from = start; from < end; from += step) {
      const members: string[] = [];
      const scores: number[] = [];
      sortedSet.collect(from, Math.min(end, from + step), members, scores);
      for (let i = 0; i < members.length; i++) {
        admitWorkingBytes(context, resultMemberBytes(members[i]!));
        result.set(members[i]!, scores[i]!);
      }
    }
    countEdits(result.size);
  }
  return store(context, args[1]!, result, 'zrangestore');
}

function parseRangeFinder(kind: RangeKind, args: Args): RangeFinder {
  if (kind === 'score') return scoreRange(args[2]!, args[3]!);
  if (kind === 'member') return memberRange(args[2]!, args[3]!);
  return rankFinder(integer(args[2]!), integer(args[3]!), false);
}

function countRange(kind: RangeKind): Run {
  return (context, args) => {
    const find = parseRangeFinder(kind, args);
    const sortedSet = readSortedSet(context, args[1]!);
    if (sortedSet === undefined) return 0;
    const { start, end } = find(sortedSet);
    return Math.max(0, end - start);
  };
}

const REMOVAL_EVENTS = {
  rank: 'zremrangebyrank',
  score: 'zremrangebyscore',
  member: 'zremrangebylex',
} as const;

function removeRange(kind: RangeKind): Run {
  return (context, args) => {
    const find = parseRangeFinder(kind, args);
    const sortedSet = editSortedSet(context, args[1]!);
    if (sortedSet === undefined) return 0;
    const { start, end } = find(sortedSet);
    const removed = sortedSet.removeRange(start, end);
    countLookups(removed);
    if (removed > 0) updateOrDelete(context, args[1]!, sortedSet, REMOVAL_EVENTS[kind]);
    return removed;
  };
}

const COMPLEXITY = 'O(log(N)+M) for M members';

const row = rowsOf('sorted-set');

export const sortedSetRangeCommands: readonly Command[] = [
  row('zrange', -4, ['readonly'], readRange({}), {
    keys: [key(1, 'RO access')],
    docs: ['1.2.0', COMPLEXITY, 'Returns members by rank, score or name.'],
  }),
  row('zrangestore', -5, ['write', 'denyoom'], zrangestore, {
    keys: [key(1, 'OW update'), key(2, 'RO access')],
    docs: ['6.2.0', COMPLEXITY, 'Stores members by rank, score or name.'],
  }),
  row('zrangebyscore', -4, ['readonly'], readRange({ kind: 'score', reverse: false }), {
    keys: [key(1, 'RO access')],
    docs: ['1.0.5', COMPLEXITY, 'Returns members by score, from the lowest.'],
  }),
  row('zrevrangebyscore', -4, ['readonly'], readRange({ kind: 'score', reverse: true }), {
    keys: [key(1, 'RO access')],
    docs: ['2.2.0', COMPLEXITY, 'Returns members by score, from the highest.'],
  }),
  row('zrangebylex', -4, ['readonly'], readRange({ kind: 'member', reverse: false }), {
    keys: [key(1, 'RO access')],
    docs: ['2.8.9', COMPLEXITY, 'Returns members of equal score by name.'],
  }),
  row('zrevrangebylex', -4, ['readonly'], readRange({ kind: 'member', reverse: true }), {
    keys: [key(1, 'RO access')],
    docs: ['2.8.9', COMPLEXITY, 'Returns members of equal score by name, in reverse order.'],
  }),
  row('zrevrange', -4, ['readonly'], readRange({ kind: 'rank', reverse: true }), {
    keys: [key(1, 'RO access')],
    docs: ['1.2.0', COMPLEXITY, 'Returns members by rank, from the highest score.'],
  }),
  row('zcount', 4, ['readonly', 'fast'], countRange('score'), {
    keys: [key(1, 'RO access')],
    docs: ['2.0.0', 'O(log(N))', 'Counts the members in a range of scores.'],
  }),
  row('zlexcount', 4, ['readonly', 'fast'], countRange('member'), {
    keys: [key(1, 'RO access')],
    docs: ['2.8.9', 'O(log(N))', 'Counts the members of equal score in a range of names.'],
  }),
  row('zremrangebyrank', 4, ['write'], removeRange('rank'), {
    keys: [key(1, 'RW delete')],
    docs: ['2.0.0', 'O(M*log(N)) for M members', 'Removes the members in a range of ranks.'],
  }),
  row('zremrangebyscore', 4, ['write'], removeRange('score'), {
    keys: [key(1, 'RW delete')],
    docs: ['1.2.0', 'O(M*log(N)) for M members', 'Removes the members in a range of scores.'],
  }),
  row('zremrangebylex', 4, ['write'], removeRange('member'), {
    keys: [key(1, 'RW delete')],
    docs: ['2.8.9', 'O(M*log(N)) for M members', 'Removes the members in a range of names.'],
  }),
];
