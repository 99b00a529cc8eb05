// Argument parsing and result storage shared by the hash, list, set and sorted set commands. Error
// texts match Redis 7.2.

import { assertNever } from '../../base/assert.js';
import { INT64_MAX } from '../../base/text/numbers.js';
import type { Rng } from '../base/rng.js';
import type { EventName } from '../keyspace/events.js';
import type { CollectionValue, Value } from '../keyspace/value.js';
import { ErrorReply } from '../resp/reply.js';
import { argument, int64, integer } from './arguments.js';
import { NO_NUMKEYS, NOT_POSITIVE, SYNTAX } from './errors.js';
import type { CommandContext } from './spec.js';
import { admitResult } from './working-memory.js';

/**
 * DIVERGES: limits a negative count, which requests random elements with repeats. Redis allows up
 * to 2^63, but Helios builds the whole reply in memory.
 */
export const REPEATS_MAX = 1_048_576;

const COUNT_NOT_POSITIVE = new ErrorReply('ERR count should be greater than 0');
const OUT_OF_RANGE = new ErrorReply('ERR value is out of range');
const OUT_OF_COUNT_RANGE = new ErrorReply(
  `ERR value is out of range, value must between -${INT64_MAX} and ${INT64_MAX}`,
);

/** A count of zero or more; throws `error` for anything else. */
export function nonNegative(text: string, error: ErrorReply = NOT_POSITIVE): number {
  const value = integer(text, error);
  if (value < 0) throw error;
  return value;
}

/** A count of one or more; throws `error` for anything else. */
export function atLeastOne(text: string, error: ErrorReply): number {
  const value = integer(text, error);
  if (value < 1) throw error;
  return value;
}

/** An int64 that Redis may negate (LPOS RANK, HRANDFIELD count): the minimum is refused. */
export function negatableInteger(text: string): number {
  if (int64(text) < -INT64_MAX) throw OUT_OF_COUNT_RANGE;
  return integer(text);
}

/** The count of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER; `pairs`: with values or scores. */
export function randomCount(text: string, pairs: boolean): number {
  const count = negatableInteger(text);
  if (count < -REPEATS_MAX) throw OUT_OF_RANGE;
  if (pairs && int64(text) > INT64_MAX / 2n) throw OUT_OF_RANGE;
  return count;
}

/**
 * Picks random positions below `size`. A positive count picks distinct positions, or all of them in
 * order if count >= size. A negative count allows repeats.
 */
export function randomPositions(rng: Rng, size: number, count: number): number[] {
  const positions: number[] = [];
  if (count < 0) {
    for (let i = 0; i < -count; i++) positions.push(rng.below(size));
    return positions;
  }
  if (count >= size) {
    for (let i = 0; i < size; i++) positions.push(i);
    return positions;
  }
  if (count * 3 > size) return partialShuffle(rng, size, count);
  const chosen = new Set<number>();
  while (chosen.size < count) chosen.add(rng.below(size));
  for (const position of chosen) positions.push(position);
  return positions;
}

/** The first `count` positions of a random permutation (Fisher-Yates). */
function partialShuffle(rng: Rng, size: number, count: number): number[] {
  const positions = Array.from({ length: size }, (_, i) => i);
  for (let i = 0; i < count; i++) {
    const other = i + rng.below(size - i);
    const position = positions[other]!;
    positions[other] = positions[i]!;
    positions[i] = position;
  }
  positions.length = count;
  return positions;
}

export interface PopRequest<End> {
  readonly keys: readonly string[];
  readonly end: End;
  readonly count: number;
}

/** `numkeys key [key ...] end [COUNT count]` from args[at] on, where `end` is one of `ends`. */
export function parsePop<End extends string>(
  args: readonly string[],
  at: number,
  ends: readonly End[],
): PopRequest<End> {
  const endAt = at + 1 + atLeastOne(args[at]!, NO_NUMKEYS);
  const end = ends.find((one) => one === args[endAt]?.toLowerCase());
  if (end === undefined) throw SYNTAX;
  const keys = args.slice(at + 1, endAt);
  if (args.length === endAt + 1) return { keys, end, count: 1 };
  if (args[endAt + 1]!.toLowerCase() !== 'count') throw SYNTAX;
  const count = atLeastOne(argument(args, endAt + 2), COUNT_NOT_POSITIVE);
  if (args.length > endAt + 3) throw SYNTAX;
  return { keys, end, count };
}

/** Converts the inclusive indexes of LRANGE or ZRANGE to the half-open range [start, end). */
export function indexRange(
  first: number,
  last: number,
  size: number,
): { start: number; end: number } {
  const start = Math.max(0, first < 0 ? size + first : first);
  const end = Math.min(size, (last < 0 ? size + last : last) + 1);
  return start < end ? { start, end } : { start: 0, end: 0 };
}

type ValueWithSize = Exclude<Value, string | number>;

function sizeOf(value: ValueWithSize): number {
  switch (value.type) {
    case 'string':
    case 'list':
      return value.length;
    case 'hash':
    case 'set':
    case 'zset':
    case 'stream':
      return value.size;
    default:
      return assertNever(value, 'value type');
  }
}

/** Saves a collection after a removal, or deletes its key if the collection is now empty. */
export function updateOrDelete(
  { db }: CommandContext,
  key: string,
  value: CollectionValue,
  event: EventName,
): void {
  if (sizeOf(value) > 0) {
    db.update(key, value, event);
  } else {
    db.delete(key, event);
    db.notify(key, 'del');
  }
}

/** Stores a STORE command's result and returns its size. An empty result deletes the key. */
export function store(
  context: CommandContext,
  destination: string,
  result: ValueWithSize,
  event: EventName,
): number {
  const { db, now } = context;
  admitResult(context, destination, context.keyspace.bytesOf(result));
  const size = sizeOf(result);
  if (size > 0) db.set(destination, result, event);
  else if (db.hasForWrite(destination, now)) db.delete(destination);
  context.keyspace.dropPops(db.index, destination);
  return size;
}
