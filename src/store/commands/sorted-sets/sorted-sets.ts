// Sorted set commands on individual members. Removing the last member deletes the key. See also
// ranges.ts, algebra.ts and pops.ts.

import { formatDouble } from '../../../base/text/numbers.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { countLookups } from '../../keyspace/work.js';
import { DoubleReply, ErrorReply, NULL_ARRAY, PairsReply, type Reply } from '../../resp/reply.js';
import { double } from '../arguments.js';
import { randomCount, updateOrDelete } from '../collection-arguments.js';
import { readRandom } from '../element-replies.js';
import { EMPTY_SCAN, matches, scanOptions } from '../element-scan.js';
import { SYNTAX, wrongArity } from '../errors.js';
import { key } from '../key-specifications.js';
import { parseCursor } from '../keys/scan.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { editSortedSet, readSortedSet } from '../typed-lookup.js';
import {
  admitItem,
  admitWorkingBytes,
  hasLevel7Estimates,
  textBytesOf,
} from '../working-memory.js';
import { sortedSetAlgebraCommands } from './algebra.js';
import { sortedSetPopCommands } from './pops.js';
import { sortedSetRangeCommands } from './ranges.js';
import { formatPrecise } from './scores.js';

const NX_WITH_XX = new ErrorReply('ERR XX and NX options at the same time are not compatible');
const NX_GT_LT_CONFLICT = new ErrorReply(
  'ERR GT, LT, and/or NX options at the same time are not compatible',
);
const INCR_NEEDS_ONE_PAIR = new ErrorReply(
  'ERR INCR option supports a single increment-element pair',
);
const SCORE_NAN = new ErrorReply('ERR resulting score is not a number (NaN)');

/** Options start with a letter and most scores do not, which ends option parsing early. */
const LOWEST_LETTER_CODE = 'A'.charCodeAt(0);

interface AddOptions {
  nx: boolean;
  xx: boolean;
  gt: boolean;
  lt: boolean;
  ch: boolean;
  incr: boolean;
}

/** What ZADD did with a member; `kept`: an option forbids the change. */
type AddOutcome = 'added' | 'updated' | 'same' | 'kept';

/** Parses the options; returns the position of the first score. */
function parseAddOptions(args: Args, options: AddOptions): number {
  let at = 2;
  for (; at < args.length && args[at]!.charCodeAt(0) >= LOWEST_LETTER_CODE; at++) {
    const word = args[at]!.toLowerCase();
    if (word !== 'nx' && word !== 'xx' && word !== 'gt' && word !== 'lt') {
      if (word !== 'ch' && word !== 'incr') break;
    }
    options[word] = true;
  }
  const pairs = args.length - at;
  if (pairs === 0 || pairs % 2 !== 0) throw SYNTAX;
  const { nx, gt, lt } = options;
  if (nx && options.xx) throw NX_WITH_XX;
  if ((nx && (gt || lt)) || (gt && lt)) throw NX_GT_LT_CONFLICT;
  if (options.incr && pairs > 2) throw INCR_NEEDS_ONE_PAIR;
  return at;
}

/** Whether the options allow the score `next` for a member with score `old`. */
function allowsScore(options: AddOptions, old: number | undefined, next: number): boolean {
  if (old === undefined) return !options.xx;
  if (options.nx) return false;
  return !(options.lt && next >= old) && !(options.gt && next <= old);
}

function addMember(
  sortedSet: SortedSetValue,
  member: string,
  score: number,
  options: AddOptions,
): AddOutcome {
  const old = sortedSet.score(member);
  if (!allowsScore(options, old, score)) return 'kept';
  if (old === score) return 'same';
  sortedSet.change(member, old, score);
  return old === undefined ? 'added' : 'updated';
}

/** Implements ZADD and ZINCRBY. GEOADD uses it too. */
export function zaddWith(incr: boolean): Run {
  return (context, args) => {
    const options = { nx: false, xx: false, gt: false, lt: false, ch: false, incr };
    const first = parseAddOptions(args, options);
    const scores: number[] = [];
    for (let i = first; i < args.length; i += 2) scores.push(double(args[i]!));
    const found = editSortedSet(context, args[1]!);
    if (found === undefined && options.xx) return options.incr ? null : 0;
    const sortedSet = found ?? new SortedSetValue(context.keyspace.limits);
    if (options.incr) return incrementScore(context, args, sortedSet, { options, by: scores[0]! });
    const { sortedSetEntries } = context.keyspace.limits;
    if (scores.length > sortedSetEntries) sortedSet.convertToSkiplist();
    let added = 0;
    let updated = 0;
    for (let i = 0; i < scores.length; i++) {
      const outcome = addMember(sortedSet, args[first + 2 * i + 1]!, scores[i]!, options);
      if (outcome === 'added') added++;
      else if (outcome === 'updated') updated++;
    }
    if (added + updated > 0) context.db.update(args[1]!, sortedSet, 'zadd');
    else context.db.keep(args[1]!, sortedSet);
    return options.ch ? added + updated : added;
  };
}

function incrementScore(
  context: CommandContext,
  args: Args,
  sortedSet: SortedSetValue,
  change: { readonly options: AddOptions; readonly by: number },
): Reply {
  const member = args[args.length - 1]!;
  const old = sortedSet.score(member);
  if (change.options.nx && old !== undefined) return null;
  const score = old === undefined ? change.by : old + change.by;
  if (Number.isNaN(score)) return SCORE_NAN;
  const outcome = addMember(sortedSet, member, score, change.options);
  if (outcome === 'added' || outcome === 'updated') {
    context.db.update(args[1]!, sortedSet, 'zincr');
  }
  return outcome === 'kept' ? null : new DoubleReply(score);
}

function zrem(context: CommandContext, args: Args): Reply {
  const sortedSet = editSortedSet(context, args[1]!);
  if (sortedSet === undefined) return 0;
  let removed = 0;
  for (let i = 2; i < args.length; i++) if (sortedSet.delete(args[i]!)) removed++;
  if (removed > 0) updateOrDelete(context, args[1]!, sortedSet, 'zrem');
  return removed;
}

function zcard(context: CommandContext, args: Args): Reply {
  return readSortedSet(context, args[1]!)?.size ?? 0;
}

function scoreReply(score: number | undefined): Reply {
  return score === undefined ? null : new DoubleReply(score);
}

function zscore(context: CommandContext, args: Args): Reply {
  return scoreReply(readSortedSet(context, args[1]!)?.score(args[2]!));
}

function zmscore(context: CommandContext, args: Args): Reply {
  const sortedSet = readSortedSet(context, args[1]!);
  const scores: Reply[] = [];
  for (let i = 2; i < args.length; i++) scores.push(scoreReply(sortedSet?.score(args[i]!)));
  return scores;
}

function zrankFrom(end: 'lowest' | 'highest'): Run {
  return (context, args) => {
    if (args.length > 4) return wrongArity(args[0]!.toLowerCase());
    const withScore = args.length === 4;
    if (withScore && args[3]!.toLowerCase() !== 'withscore') return SYNTAX;
    const sortedSet = readSortedSet(context, args[1]!);
    const ascending = sortedSet?.rank(args[2]!) ?? -1;
    if (sortedSet === undefined || ascending < 0) return withScore ? NULL_ARRAY : null;
    const rank = end === 'lowest' ? ascending : sortedSet.size - 1 - ascending;
    return withScore ? [rank, scoreReply(sortedSet.score(args[2]!))] : rank;
  };
}

function zrandmember(context: CommandContext, args: Args): Reply {
  if (args.length === 2) {
    const sortedSet = readSortedSet(context, args[1]!);
    return sortedSet?.at(context.rng.below(sortedSet.size))?.[0] ?? null;
  }
  const withScores = args.length > 3;
  const count = randomCount(args[2]!, false);
  if (args.length > 4 || (withScores && args[3]!.toLowerCase() !== 'withscores')) return SYNTAX;
  if (withScores) randomCount(args[2]!, true);
  const sortedSet = readSortedSet(context, args[1]!);
  if (sortedSet === undefined) return [];
  const items: Reply[] = [];
  for (const [member, score] of readRandom(
    context,
    sortedSet,
    count,
    (rank) => sortedSet.at(rank)!,
  )) {
    items.push(member);
    if (withScores) items.push(new DoubleReply(score));
  }
  return withScores ? new PairsReply(items) : items;
}

/** The memory of a member that ZSCAN has yet to match, besides its characters. */
const SCANNED_MEMBER_BYTES = 32;

function zscan(context: CommandContext, args: Args): Reply {
  const cursor = parseCursor(args[2]!);
  const sortedSet = readSortedSet(context, args[1]!);
  if (sortedSet === undefined) return EMPTY_SCAN;
  const scan = scanOptions(args, context.level);
  const count = context.inScript ? sortedSet.size : scan.count;
  context.legacyAccounting?.admitElements(context, sortedSet, count);
  const memberBytes = SCANNED_MEMBER_BYTES + Math.floor(textBytesOf(sortedSet) / sortedSet.size);
  admitWorkingBytes(context, Math.min(count, sortedSet.size) * memberBytes);
  const isSmall = sortedSet.encoding === 'listpack';
  // ZSCAN is the only command in which Redis prints a large set's scores with 17 digits.
  const print = isSmall ? formatDouble : formatPrecise;
  // The order of `scan` differs between versions. In a script, whose writes must be the same on all
  // members, the whole set is returned at once.
  const part = context.inScript ? sortedSet.scanAll() : sortedSet.scan(cursor, scan.count);
  countLookups(part.members.length);
  // The string of each member is already counted.
  const memberForm = hasLevel7Estimates(context) ? 'strings' : 'copied';
  const items: string[] = [];
  for (let i = 0; i < part.members.length; i++) {
    const member = part.members[i]!;
    if (!matches(scan.pattern, member)) continue;
    admitItem(context, member.length, memberForm);
    items.push(member);
    if (scan.namesOnly) continue;
    // The lookup in a small set counts work, which must match the released versions.
    const score = print(isSmall ? sortedSet.score(member)! : part.scores[i]!);
    admitItem(context, score.length);
    items.push(score);
  }
  return [String(part.cursor), items];
}

const row = rowsOf('sorted-set');

export const sortedSetCommands: readonly Command[] = [
  row('zadd', -4, ['write', 'denyoom', 'fast'], zaddWith(false), {
    supplies: { queue: 'sorted set', argumentsPerElement: 2 },
    keys: [key(1, 'RW update')],
    docs: ['1.2.0', 'O(log(N)) for each member', 'Adds members or changes their scores.'],
  }),
  row('zrem', -3, ['write', 'fast'], zrem, {
    keys: [key(1, 'RW delete')],
    docs: ['1.2.0', 'O(log(N)) for each member', 'Removes members.'],
  }),
  row('zincrby', 4, ['write', 'denyoom', 'fast'], zaddWith(true), {
    keys: [key(1, 'RW access update')],
    docs: ['1.2.0', 'O(log(N))', 'Adds to the score of a member; a missing one counts as 0.'],
  }),
  row('zcard', 2, ['readonly', 'fast'], zcard, {
    keys: [key(1, 'RO')],
    docs: ['1.2.0', 'O(1)', 'Counts the members.'],
  }),
  row('zscore', 3, ['readonly', 'fast'], zscore, {
    keys: [key(1, 'RO access')],
    docs: ['1.2.0', 'O(1)', 'Returns the score of a member.'],
  }),
  row('zmscore', -3, ['readonly', 'fast'], zmscore, {
    keys: [key(1, 'RO access')],
    docs: ['6.2.0', 'O(N) for N members', 'Returns the scores of several members.'],
  }),
  row('zrank', -3, ['readonly', 'fast'], zrankFrom('lowest'), {
    keys: [key(1, 'RO access')],
    docs: ['2.0.0', 'O(log(N))', 'Returns how many members have a lower score.'],
  }),
  row('zrevrank', -3, ['readonly', 'fast'], zrankFrom('highest'), {
    keys: [key(1, 'RO access')],
    docs: ['2.0.0', 'O(log(N))', 'Returns how many members have a higher score.'],
  }),
  row('zrandmember', -2, ['readonly'], zrandmember, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    differs: 'The count cannot be less than -1,048,576.',
    docs: ['6.2.0', 'O(M*log(N)) for M members', 'Returns random members.'],
  }),
  row('zscan', -3, ['readonly'], zscan, {
    keys: [key(1, 'RO access')],
    tips: ['nondeterministic_output'],
    differs:
      'In a script, it returns the whole sorted set at once, because the scan order is not replicated.',
    docs: ['2.8.0', 'O(1) for each call', 'Lists members and scores in steps.'],
  }),
  ...sortedSetRangeCommands,
  ...sortedSetPopCommands,
  ...sortedSetAlgebraCommands,
];
