// LCS: the longest common subsequence of two strings, found with a table of the results for all
// pairs of prefixes. If there are several, the reply and its ranges are those of Redis: walk back
// from the ends, on a tie step in the second string, and end a range at the start of either string.

import { isString, type StringValue } from '../../keyspace/value.js';
import { countReads } from '../../keyspace/work.js';
import { ErrorReply, MapReply, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { SYNTAX } from '../errors.js';
import { keysFrom } from '../key-specifications.js';
import { type CommandContext, rowsOf } from '../spec.js';
import { chargeForRead, lengthOf, textOf } from '../typed-lookup.js';
import { admitWorkingBytes } from '../working-memory.js';

const NOT_STRINGS = new ErrorReply('ERR The specified keys must contain string values');
const LEN_WITH_IDX = new ErrorReply(
  'ERR If you want both the length and indexes, please just use IDX.',
);
const TABLE_TOO_LARGE = new ErrorReply(
  'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len',
);
/** The limit of Redis with the default proto-max-bulk-len; its cells have four bytes. */
const TABLE_BYTES_MAX = 512 * 2 ** 20;

interface LcsOptions {
  length: boolean;
  indexes: boolean;
  minimum: number;
  withLength: boolean;
}

function parseOptions(args: readonly string[]): LcsOptions {
  const options: LcsOptions = { length: false, indexes: false, minimum: 0, withLength: false };
  for (let i = 3; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'idx') options.indexes = true;
    else if (word === 'len') options.length = true;
    else if (word === 'withmatchlen') options.withLength = true;
    else if (word === 'minmatchlen') options.minimum = Math.max(0, integer(argument(args, ++i)));
    else throw SYNTAX;
  }
  if (options.length && options.indexes) throw LEN_WITH_IDX;
  return options;
}

function stringAt(context: CommandContext, key: string): StringValue {
  const value = context.db.lookup(key, context.now);
  if (value === undefined) return '';
  if (!isString(value)) throw NOT_STRINGS;
  return chargeForRead(context, value);
}

function lcs(context: CommandContext, args: readonly string[]): Reply {
  const first = stringAt(context, args[1]!);
  const second = stringAt(context, args[2]!);
  const options = parseOptions(args);
  const cells = (lengthOf(first) + 1) * (lengthOf(second) + 1);
  if (4 * cells > TABLE_BYTES_MAX) throw TABLE_TOO_LARGE;
  admitWorkingBytes(context, Math.ceil(cells / 8) + lengthOf(first) + 3 * lengthOf(second));
  const a = textOf(first);
  const b = textOf(second);
  const { length, steps } = compareAllPrefixes(a, b);
  if (options.length) return length;
  const walk = backtrack(a, b, steps);
  if (!options.indexes) return walk.common;
  const wanted = walk.ranges.filter((range) => range.length >= options.minimum);
  return new MapReply([
    'matches',
    wanted.map((range) => rangeReply(range, options)),
    'len',
    length,
  ]);
}

/**
 * Bit i * (b.length + 1) + j of `steps` is for the first i bytes of a and the first j of b. It is
 * set if the walk back steps in a. Only one row of lengths is kept; TABLE_BYTES_MAX bounds them to
 * 16 bits.
 */
function compareAllPrefixes(a: string, b: string): { length: number; steps: Uint8Array } {
  const width = b.length + 1;
  const cells = (a.length + 1) * width;
  const steps = new Uint8Array(Math.ceil(cells / 8));
  const lengths = new Uint16Array(width);
  countReads(cells);
  for (let i = 1; i <= a.length; i++) {
    const byte = a.charCodeAt(i - 1);
    let diagonal = 0;
    for (let j = 1, cell = i * width + 1; j < width; j++, cell++) {
      const above = lengths[j]!;
      const left = lengths[j - 1]!;
      if (byte === b.charCodeAt(j - 1)) lengths[j] = diagonal + 1;
      else if (above > left) steps[cell >> 3]! |= 1 << (cell & 7);
      else lengths[j] = left;
      diagonal = above;
    }
  }
  return { length: lengths[b.length]!, steps };
}

/** `length` equal bytes, at `a` in one string and at `b` in the other. */
interface Match {
  readonly a: number;
  readonly b: number;
  readonly length: number;
}

function backtrack(a: string, b: string, steps: Uint8Array): { common: string; ranges: Match[] } {
  const width = b.length + 1;
  const ranges: Match[] = [];
  let common = '';
  let i = a.length;
  let j = b.length;
  while (i > 0 && j > 0) {
    if (a[i - 1] !== b[j - 1]) {
      const cell = i * width + j;
      if ((steps[cell >> 3]! & (1 << (cell & 7))) !== 0) i--;
      else j--;
      continue;
    }
    const end = i;
    while (i > 0 && j > 0 && a[i - 1] === b[j - 1]) {
      i--;
      j--;
    }
    common = a.slice(i, end) + common;
    ranges.push({ a: i, b: j, length: end - i });
  }
  return { common, ranges };
}

function rangeReply(range: Match, options: LcsOptions): Reply {
  const inA = [range.a, range.a + range.length - 1];
  const inB = [range.b, range.b + range.length - 1];
  return options.withLength ? [inA, inB, range.length] : [inA, inB];
}

export const lcsCommand = rowsOf('string')('lcs', -3, ['readonly'], lcs, {
  keys: [keysFrom(1, 'RO access', { lastKey: 1 })],
  docs: ['7.0.0', 'O(N*M) for N and M bytes', 'Finds the longest common subsequence.'],
});
