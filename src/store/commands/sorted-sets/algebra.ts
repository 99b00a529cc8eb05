// Intersection, union and difference of sorted sets. Members of plain sets have score 1.
// Floating-point sums depend on order, so sources are combined smallest first, as in Redis.

import { cellText } from '../../keyspace/cell.js';
import { SetValue } from '../../keyspace/set.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { countEdits, countLookups } from '../../keyspace/work.js';
import { DoubleReply, ErrorReply, PairsReply, type Reply } from '../../resp/reply.js';
import { argument, double, integer } from '../arguments.js';
import { nonNegative, store } from '../collection-arguments.js';
import { copiedRange, SELECTIONS } from '../element-replies.js';
import { NEGATIVE_LIMIT, SYNTAX, WRONG_TYPE } from '../errors.js';
import { countedKeys, key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, type Run, rowsOf } from '../spec.js';
import { countsWorkingMemory } from '../working-memory.js';
import { CombinedScores } from './combined-scores.js';

const WEIGHT_NOT_FLOAT = new ErrorReply('ERR weight value is not a float');

type Operation = 'union' | 'intersection' | 'difference';
type OutputMode = 'reply' | 'store' | 'count';
type ScoreAggregator = (a: number, b: number) => number;

interface Source {
  readonly value: SetValue | SortedSetValue | undefined;
  weight: number;
}

interface Request {
  readonly sources: Source[];
  combine: ScoreAggregator;
  withScores: boolean;
  /** 0: no limit. */
  limit: number;
}

/** The sum of infinities with opposite signs is 0. */
function sumScores(a: number, b: number): number {
  const total = a + b;
  return Number.isNaN(total) ? 0 : total;
}

/** Unlike Math.min, returns the first argument when comparing -0 with 0, as Redis does. */
function minScore(a: number, b: number): number {
  if (b < a) return b;
  return a;
}

function maxScore(a: number, b: number): number {
  if (b > a) return b;
  return a;
}

const AGGREGATES: ReadonlyMap<string, ScoreAggregator> = new Map<string, ScoreAggregator>([
  ['sum', sumScores],
  ['min', minScore],
  ['max', maxScore],
]);

function sizeOf(source: Source): number {
  return source.value?.size ?? 0;
}

function weightedScore(source: Source, score: number): number {
  const result = source.weight * score;
  return Number.isNaN(result) ? 0 : result;
}

/** Undefined if the source does not have the member. */
function scoreIn(source: Source, member: string): number | undefined {
  if (source.value instanceof SetValue) return source.value.has(member) ? 1 : undefined;
  return source.value?.score(member);
}

/** Calls `visit` in the order of the source until it returns true. */
function visitUntil({ value }: Source, visit: (member: string, score: number) => boolean): void {
  if (value instanceof SetValue) value.visitUntil((member) => visit(cellText(member), 1));
  else value?.visitUntil(visit);
}

function readSource(context: CommandContext, key: string): Source {
  const value = context.db.lookup(key, context.now);
  if (value !== undefined && !(value instanceof SetValue || value instanceof SortedSetValue)) {
    throw WRONG_TYPE;
  }
  return { value, weight: 1 };
}

function parseRequest(
  context: CommandContext,
  args: Args,
  form: { readonly operation: Operation; readonly purpose: OutputMode },
): Request {
  const countAt = form.purpose === 'store' ? 2 : 1;
  const count = integer(args[countAt]!);
  if (count < 1) {
    throw new ErrorReply(
      `ERR at least 1 input key is needed for '${args[0]!.toLowerCase()}' command`,
    );
  }
  if (count > args.length - countAt - 1) throw SYNTAX;
  const sources: Source[] = [];
  for (let i = 1; i <= count; i++) sources.push(readSource(context, args[countAt + i]!));
  const request: Request = { sources, combine: sumScores, withScores: false, limit: 0 };
  const canWeigh = form.operation !== 'difference' && form.purpose !== 'count';
  for (let at = countAt + count + 1; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (canWeigh && word === 'weights') {
      if (at + count >= args.length) throw SYNTAX;
      for (const source of sources) source.weight = double(args[++at]!, WEIGHT_NOT_FLOAT);
    } else if (canWeigh && word === 'aggregate') {
      const combine = AGGREGATES.get(argument(args, ++at).toLowerCase());
      if (combine === undefined) throw SYNTAX;
      request.combine = combine;
    } else if (form.purpose === 'reply' && word === 'withscores') {
      request.withScores = true;
    } else if (form.purpose === 'count' && word === 'limit') {
      request.limit = nonNegative(argument(args, ++at), NEGATIVE_LIMIT);
    } else {
      throw SYNTAX;
    }
  }
  const read = sourcesOfResult(form.operation, sources);
  for (const { value } of read)
    context.legacyAccounting?.admitElements(context, value, request.limit || undefined);
  return request;
}

/** The sources that bound the size of the result. */
function sourcesOfResult(operation: Operation, sources: readonly Source[]): readonly Source[] {
  if (operation === 'union') return sources;
  if (operation === 'difference') return [sources[0]!];
  return [sources.reduce((a, b) => (sizeOf(b) < sizeOf(a) ? b : a))];
}

function union(request: Request, scores: CombinedScores): void {
  for (const source of request.sources.sort((a, b) => sizeOf(a) - sizeOf(b))) {
    visitUntil(source, (member, score) => {
      const value = weightedScore(source, score);
      const before = scores.get(member);
      if (before === undefined) scores.add(member, value);
      else scores.replace(member, request.combine(before, value));
      return false;
    });
    countEdits(sizeOf(source));
  }
}

/** Returns the number of members. Without `scores`, it only counts them. */
function intersection(request: Request, scores: CombinedScores | null): number {
  const [smallest, ...others] = request.sources.sort((a, b) => sizeOf(a) - sizeOf(b));
  let read = 0;
  let found = 0;
  visitUntil(smallest!, (member, score) => {
    read++;
    let total = weightedScore(smallest!, score);
    for (const other of others) {
      const value = scoreIn(other, member);
      if (value === undefined) return false;
      total = request.combine(total, value * other.weight);
    }
    scores?.add(member, total);
    return ++found === request.limit;
  });
  countLookups(read * request.sources.length);
  countEdits(found);
  return found;
}

function difference(request: Request, scores: CombinedScores): void {
  const [first, ...others] = request.sources;
  visitUntil(first!, (member, score) => {
    if (!others.some((other) => scoreIn(other, member) !== undefined)) scores.add(member, score);
    return false;
  });
  countLookups(sizeOf(first!) * request.sources.length);
  countEdits(scores.size);
}

const OPERATIONS = { union, intersection, difference };

function combine(context: CommandContext, operation: Operation, request: Request): CombinedScores {
  const scores = new CombinedScores(context);
  OPERATIONS[operation](request, scores);
  return scores;
}

function readCommand(operation: Operation): Run {
  return (context, args) => {
    const request = parseRequest(context, args, { operation, purpose: 'reply' });
    // Redis uses the large encoding here, which keeps -0.
    const result = combine(context, operation, request).toValue('skiplist');
    if (countsWorkingMemory(context)) {
      const selection = request.withScores ? SELECTIONS.scores : SELECTIONS.names;
      const copied = copiedRange(context, result, { start: 0, end: result.size }, selection);
      if (copied !== null) return copied;
    }
    const items: Reply[] = [];
    for (const [member, score] of result) {
      items.push(member);
      if (request.withScores) items.push(new DoubleReply(score));
    }
    return request.withScores ? new PairsReply(items) : items;
  };
}

const STORE_EVENTS = {
  union: 'zunionstore',
  intersection: 'zinterstore',
  difference: 'zdiffstore',
} as const;

function storeCommand(operation: Operation): Run {
  return (context, args) => {
    const request = parseRequest(context, args, { operation, purpose: 'store' });
    const result = combine(context, operation, request).toValue();
    return store(context, args[1]!, result, STORE_EVENTS[operation]);
  };
}

function zintercard(context: CommandContext, args: Args): Reply {
  const request = parseRequest(context, args, { operation: 'intersection', purpose: 'count' });
  return intersection(request, null);
}

const COMPLEXITY = 'O(N*K+M*log(M)) for K sources of N, M members in the result';

const row = rowsOf('sorted-set');

export const sortedSetAlgebraCommands: readonly Command[] = [
  row('zunion', -3, ['readonly'], readCommand('union'), {
    keys: [countedKeys(1, 'RO access')],
    docs: ['6.2.0', COMPLEXITY, 'Returns the members of all sources with combined scores.'],
  }),
  row('zunionstore', -4, ['write', 'denyoom'], storeCommand('union'), {
    keys: [key(1, 'OW update'), countedKeys(2, 'RO access')],
    docs: ['2.0.0', COMPLEXITY, 'Stores the members of all sources with combined scores.'],
  }),
  row('zinter', -3, ['readonly'], readCommand('intersection'), {
    keys: [countedKeys(1, 'RO access')],
    docs: ['6.2.0', COMPLEXITY, 'Returns the members that all sources have, with combined scores.'],
  }),
  row('zinterstore', -4, ['write', 'denyoom'], storeCommand('intersection'), {
    keys: [key(1, 'OW update'), countedKeys(2, 'RO access')],
    docs: ['2.0.0', COMPLEXITY, 'Stores the members that all sources have, with combined scores.'],
  }),
  row('zintercard', -3, ['readonly'], zintercard, {
    keys: [countedKeys(1, 'RO access')],
    docs: [
      '7.0.0',
      'O(N*K) for K sources of N members',
      'Counts the members that all sources have.',
    ],
  }),
  row('zdiff', -3, ['readonly'], readCommand('difference'), {
    keys: [countedKeys(1, 'RO access')],
    docs: ['6.2.0', COMPLEXITY, 'Returns the members that only the first source has.'],
  }),
  row('zdiffstore', -4, ['write', 'denyoom'], storeCommand('difference'), {
    keys: [key(1, 'OW update'), countedKeys(2, 'RO access')],
    docs: ['6.2.0', COMPLEXITY, 'Stores the members that only the first source has.'],
  }),
];
