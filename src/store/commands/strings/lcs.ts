// LCS: the longest common subsequence of two strings, found with a table of the results for all
// pairs of prefixes. If there are several, the reply and its ranges are those of Redis: walk back
// from the ends, on a tie step in the second string, and end a range at the start of either string.

import { isString } from '../../keyspace/value.js';
import { countReads } from '../../keyspace/work.js';
import { ErrorReply, MapReply, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { SYNTAX } from '../errors.js';
import { keysFrom } from '../key-specifications.js';
import { type CommandContext, rowsOf } from '../spec.js';
import { chargeForRead, textOf } from '../typed-lookup.js';

const NOT_STRINGS = new ErrorReply('ERR The specified keys must contain string values');
const LEN_WITH_IDX = new ErrorReply(
  'ERR If you want both the length and indexes, please just use IDX.',
);
const TABLE_TOO_LARGE = new ErrorReply(
  'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len',
);
/** The limit of Redis with the default proto-max-bulk-len; a cell has four bytes. */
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

function stringAt(context: CommandContext, key: string): string {
  const value = context.db.lookup(key, context.now);
  if (value === undefined) return '';
  if (!isString(value)) throw NOT_STRINGS;
  return textOf(chargeForRead(context, value));
}

function lcs(context: CommandContext, args: readonly string[]): Reply {
  const a = stringAt(context, args[1]!);
  const b = stringAt(context, args[2]!);
  const options = parseOptions(args);
  if ((a.length + 1) * (b.length + 1) * 4 > TABLE_BYTES_MAX) throw TABLE_TOO_LARGE;
  const table = buildLcsTable(a, b);
  const length = table[table.length - 1]!;
  if (options.length) return length;
  const walk = backtrack(a, b, table);
  if (!options.indexes) return walk.common;
  const wanted = walk.ranges.filter((range) => range.length >= options.minimum);
  return new MapReply([
    'matches',
    wanted.map((range) => rangeReply(range, options)),
    'len',
    length,
  ]);
}

/** Cell i * (b.length + 1) + j is the result for the first i bytes of a and the first j of b. */
function buildLcsTable(a: string, b: string): Uint32Array {
  const width = b.length + 1;
  const table = new Uint32Array((a.length + 1) * width);
  countReads(table.length);
  for (let i = 1; i <= a.length; i++) {
    const byte = a.charCodeAt(i - 1);
    const row = i * width;
    for (let j = 1; j <= b.length; j++) {
      const above = table[row - width + j]!;
      const left = table[row + j - 1]!;
      if (byte === b.charCodeAt(j - 1)) table[row + j] = table[row - width + j - 1]! + 1;
      else table[row + j] = Math.max(above, left);
    }
  }
  return table;
}

/** `length` equal bytes, at `a` in one string and at `b` in the other. */
interface Match {
  readonly a: number;
  readonly b: number;
  readonly length: number;
}

function backtrack(a: string, b: string, table: Uint32Array): { common: string; ranges: Match[] } {
  const width = b.length + 1;
  const ranges: Match[] = [];
  let common = '';
  let i = a.length;
  let j = b.length;
  while (i > 0 && j > 0) {
    if (a[i - 1] !== b[j - 1]) {
      if (table[(i - 1) * width + j]! > table[i * width + j - 1]!) i--;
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
