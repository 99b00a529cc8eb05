// INCREX: an increment with bounds and an expiry, as in Redis 8.8. A result outside the bounds
// changes nothing, unless SATURATE clamps it. The reply has the value and the applied increment.

import { INCREX_LEVEL } from '../../../base/feature-levels.js';
import { INT64_MAX, INT64_MIN, parseInt64, toNumberIfSafe } from '../../../base/text/numbers.js';
import type { StringValue } from '../../keyspace/value.js';
import { countCopy } from '../../keyspace/work.js';
import { DoubleReply, ErrorReply, type Reply } from '../../resp/reply.js';
import { argument } from '../arguments.js';
import { timesInOptions } from '../client-times.js';
import { futureDeadline } from '../deadlines.js';
import { NOT_FLOAT, NOT_INTEGER, SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import {
  compareLongDoubles,
  formatLongDouble,
  LONG_DOUBLE_MAX,
  type LongDouble,
  negateLongDouble,
  parseLongDouble,
  sumOfLongDoubles,
} from '../long-double.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { editString, textOf } from '../typed-lookup.js';

const ENX_NEEDS_EXPIRY = new ErrorReply('ERR ENX flag requires an expiration');
const CROSSED_BOUNDS = new ErrorReply("ERR LBOUND can't be greater than UBOUND");
const INFINITE_INCREMENT = new ErrorReply('ERR BYFLOAT increment cannot be Infinity');
const INFINITE_VALUE = new ErrorReply('ERR value cannot be Infinity');

/** The numbers of BYINT or of BYFLOAT. */
interface Arithmetic<T> {
  readonly event: 'incrby' | 'incrbyfloat';
  readonly min: T;
  readonly max: T;
  /** Throws an error about `subject` if the text is invalid. */
  parse(text: string, subject: string): T;
  parseStored(text: string): T;
  /** The result may lie outside `min` and `max`. */
  add(a: T, b: T): T;
  compare(a: T, b: T): number;
  /** Throws if the difference cannot be represented. */
  subtract(a: T, b: T): T;
  toValue(value: T): StringValue;
  toReply(value: T): Reply;
}

function integerOf(text: string, error: () => ErrorReply): bigint {
  const value = parseInt64(text);
  if (value === null) throw error();
  return BigInt(value);
}

const INTEGERS: Arithmetic<bigint> = {
  event: 'incrby',
  min: INT64_MIN,
  max: INT64_MAX,
  parse: (text, subject) =>
    integerOf(text, () => new ErrorReply(`ERR ${subject} is not an integer or out of range`)),
  parseStored: (text) => integerOf(text, () => NOT_INTEGER),
  add: (a, b) => a + b,
  compare: (a, b) => Number(a - b),
  subtract(a, b) {
    if (a - b >= INT64_MIN && a - b <= INT64_MAX) return a - b;
    throw new ErrorReply('ERR applied increment would overflow');
  },
  toValue(value) {
    const narrowed = toNumberIfSafe(value);
    return typeof narrowed === 'number' ? narrowed : String(narrowed);
  },
  toReply: toNumberIfSafe,
};

const FLOATS: Arithmetic<LongDouble> = {
  event: 'incrbyfloat',
  min: negateLongDouble(LONG_DOUBLE_MAX),
  max: LONG_DOUBLE_MAX,
  parse(text, subject) {
    const value = parseLongDouble(text);
    if (value === null) throw new ErrorReply(`ERR ${subject} is not a valid float`);
    return value;
  },
  parseStored(text) {
    const value = parseLongDouble(text);
    if (value === null) throw NOT_FLOAT;
    if (typeof value === 'string') throw INFINITE_VALUE;
    return value;
  },
  add: sumOfLongDoubles,
  compare: compareLongDoubles,
  subtract(a, b) {
    const difference = sumOfLongDoubles(a, negateLongDouble(b));
    if (typeof difference !== 'string') return difference;
    throw new ErrorReply('ERR applied increment would be Infinity');
  },
  toValue: formatLongDouble,
  toReply(value) {
    const text = formatLongDouble(value);
    return new DoubleReply(Number(text), text);
  },
};

const EXPIRY_WORDS = ['ex', 'px', 'exat', 'pxat', 'persist'];
/** Each option with those that it excludes. No option may be repeated. */
const EXCLUSIONS: ReadonlyMap<string, readonly string[]> = new Map<string, readonly string[]>([
  ['byint', ['byfloat']],
  ['byfloat', ['byint']],
  ['lbound', []],
  ['ubound', []],
  ['saturate', []],
  ['enx', ['persist']],
  ['persist', [...EXPIRY_WORDS, 'enx']],
  ...['ex', 'px', 'exat', 'pxat'].map((word) => [word, EXPIRY_WORDS] as const),
]);
const FLAGS = new Set(['saturate', 'enx', 'persist']);

/** By lowercase name. A flag has an empty value. */
type IncrexOptions = ReadonlyMap<string, string>;

function parseOptions(args: Args): IncrexOptions {
  const options = new Map<string, string>();
  for (let at = 2; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    const excluded = EXCLUSIONS.get(word);
    if (excluded === undefined || options.has(word)) throw SYNTAX;
    if (excluded.some((other) => options.has(other))) throw SYNTAX;
    const value = FLAGS.has(word) ? '' : argument(args, ++at);
    // Redis reports an invalid increment before a later syntax error.
    if (word === 'byint') INTEGERS.parse(value, 'Increment');
    if (word === 'byfloat' && typeof FLOATS.parse(value, 'Increment') === 'string') {
      throw INFINITE_INCREMENT;
    }
    options.set(word, value);
  }
  return options;
}

/** The requested expiry as a Unix time in ms; 0 if there is none. */
function deadlineOf(options: IncrexOptions, now: number): number {
  const word = EXPIRY_WORDS.find((each) => options.has(each));
  if (word === undefined && options.has('enx')) throw ENX_NEEDS_EXPIRY;
  if (word === undefined || word === 'persist') return 0;
  const unit = word.startsWith('ex') ? 1000 : 1;
  return futureDeadline('increx', options.get(word)!, unit, word.endsWith('at') ? 0 : now);
}

function parseBounds<T>(numbers: Arithmetic<T>, options: IncrexOptions): [lower: T, upper: T] {
  const lowerText = options.get('lbound');
  const upperText = options.get('ubound');
  const lower = lowerText === undefined ? numbers.min : numbers.parse(lowerText, 'LBOUND');
  const upper = upperText === undefined ? numbers.max : numbers.parse(upperText, 'UBOUND');
  if (numbers.compare(lower, upper) > 0) throw CROSSED_BOUNDS;
  return [lower, upper];
}

function increment<T>(
  context: CommandContext,
  name: string,
  numbers: Arithmetic<T>,
  options: IncrexOptions,
): Reply {
  const { db, now } = context;
  const amount = numbers.parse(options.get('byfloat') ?? options.get('byint') ?? '1', 'Increment');
  const [lower, upper] = parseBounds(numbers, options);
  const deadline = deadlineOf(options, now);
  const stored = editString(context, name);
  const text = stored === undefined ? '0' : textOf(stored);
  countCopy(text.length);
  const old = numbers.parseStored(text);
  const sum = numbers.add(old, amount);
  let value = sum;
  if (numbers.compare(sum, lower) < 0) value = lower;
  else if (numbers.compare(sum, upper) > 0) value = upper;
  const isRefused = value !== sum && !options.has('saturate');
  const applied = numbers.subtract(isRefused ? old : value, old);
  if (isRefused) return [numbers.toReply(old), numbers.toReply(applied)];
  const setsExpiry = deadline !== 0 && !(options.has('enx') && db.expireAt(name) > 0);
  if (setsExpiry && deadline <= now) {
    db.delete(name);
  } else {
    db.update(name, numbers.toValue(value), numbers.event);
    if (setsExpiry) db.setExpireAt(name, deadline);
    else if (options.has('persist')) db.persist(name);
  }
  return [numbers.toReply(value), numbers.toReply(applied)];
}

function increx(context: CommandContext, args: Args): Reply {
  const options = parseOptions(args);
  return options.has('byfloat')
    ? increment(context, args[1]!, FLOATS, options)
    : increment(context, args[1]!, INTEGERS, options);
}

export const increxCommand: Command = rowsOf('string')(
  'increx',
  -2,
  ['write', 'denyoom', 'fast'],
  increx,
  {
    keys: [key(1, 'RW access update')],
    times: timesInOptions(2),
    level: INCREX_LEVEL,
    docs: ['8.8.0', 'O(1)', 'Adds to a number within bounds, and sets its expiry.'],
  },
);
