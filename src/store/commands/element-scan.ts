// Arguments and cursors of HSCAN, SSCAN and ZSCAN. A small encoding returns everything at once with
// cursor 0, as in Redis. A large hash or set is walked by position, from the end to the start:
// cursor c means that the positions below c are left. 0 starts the walk, and in a reply ends it. A
// removal moves the last element into the gap, so never to a higher position, and additions go to
// the end. So each element that is there from the first call to the last is returned, maybe twice.
// A large sorted set is walked in the order of a hash of its members (SortedSetValue.scan), which
// edits do not change.

import { SCAN_NAMES_ONLY_LEVEL } from '../../base/feature-levels.js';
import { GlobPattern } from '../../base/text/glob.js';
import { cellLength, type RowCell } from '../keyspace/cell.js';
import { countBytes } from '../keyspace/work.js';
import { ErrorReply, type Reply } from '../resp/reply.js';
import { argument, integer } from './arguments.js';
import { SYNTAX } from './errors.js';

const DEFAULT_COUNT = 10;

export const EMPTY_SCAN: Reply = ['0', []];

export interface ElementScan {
  readonly pattern: GlobPattern | null;
  readonly count: number;
  /** NOVALUES or NOSCORES: the names only. */
  readonly namesOnly: boolean;
}

/** Maps each names-only option to the command that accepts it. */
const NAMES_ONLY_OPTIONS = new Map([
  ['novalues', 'HSCAN'],
  ['noscores', 'ZSCAN'],
]);

/** Parses the options from args[3] on. `level` is the cluster's feature level. */
export function scanOptions(args: readonly string[], level: number): ElementScan {
  let pattern: GlobPattern | null = null;
  let count = DEFAULT_COUNT;
  let namesOnly = false;
  for (let i = 3; i < args.length; i += 2) {
    const word = args[i]!.toLowerCase();
    const owner = level < SCAN_NAMES_ONLY_LEVEL ? undefined : NAMES_ONLY_OPTIONS.get(word);
    if (owner !== undefined) {
      if (args[0]!.toUpperCase() !== owner) {
        throw new ErrorReply(`ERR ${word.toUpperCase()} option can only be used in ${owner}`);
      }
      namesOnly = true;
      i--;
      continue;
    }
    if (word !== 'match' && word !== 'count') throw SYNTAX;
    const text = argument(args, i + 1);
    if (word === 'match') {
      pattern = parsePattern(text);
    } else {
      count = integer(text);
      if (count < 1) throw SYNTAX;
    }
  }
  return { pattern, count, namesOnly };
}

/** Returns null for the pattern that matches everything. */
export function parsePattern(text: string): GlobPattern | null {
  return text === '*' ? null : new GlobPattern(text);
}

/** Matches a glob pattern and charges the cost to the work counter. */
export function matches(pattern: GlobPattern | null, text: RowCell): boolean {
  if (pattern === null) return true;
  countBytes(16 + (pattern.source.length * cellLength(text)) / 8);
  return pattern.matches(text);
}

/** Returns the range of positions that this call scans. `from` is the next cursor. */
export function scanWindow(
  cursor: number,
  size: number,
  scan: ElementScan,
): { from: number; to: number } {
  const to = cursor === 0 ? size : Math.min(cursor, size);
  return { from: Math.max(0, to - scan.count), to };
}
