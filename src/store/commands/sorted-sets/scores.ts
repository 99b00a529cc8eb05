// Ranges in the arguments of sorted set commands, and the scores that ZSCAN prints. The bounds of a
// range are whatever strtod in C accepts.

import { DECIMAL, parseDouble, parseSafeInteger } from '../../../base/text/numbers.js';
import type { SortedSetValue } from '../../keyspace/sorted-set.js';
import { generalNotation } from '../../lua/number-format.js';
import { ErrorReply } from '../../resp/reply.js';
import { cText, NOT_FLOAT_RANGE } from '../errors.js';

const NOT_LEX_RANGE = new ErrorReply('ERR min or max not valid string range item');

/** Like strtod without a check of ERANGE: 1e400 is infinite, 1e-400 is 0. */
function parseUncheckedDouble(text: string): number | null {
  return parseDouble(text) ?? (DECIMAL.test(text) ? Number(text) : null);
}

/** The half-open rank range [start, end), which is empty if end <= start. */
export interface RankRange {
  readonly start: number;
  readonly end: number;
}

/** Finds the ranks between two bounds. */
export type RangeFinder = (sortedSet: SortedSetValue) => RankRange;

interface ScoreBound {
  readonly score: number;
  readonly isOpen: boolean;
}

function parseScoreBound(text: string): ScoreBound {
  const integer = parseSafeInteger(text);
  if (integer !== null) return { score: integer, isOpen: false };
  const isOpen = text.startsWith('(');
  const body = cText(text).slice(isOpen ? 1 : 0);
  const digits = body.replace(/^[ \t\n\v\f\r]+/, '');
  const score = body === '' ? 0 : parseUncheckedDouble(digits);
  if (score === null) throw NOT_FLOAT_RANGE;
  return { score, isOpen };
}

/** Scores from `min` to `max`; `(` excludes a bound. */
export function scoreRange(min: string, max: string): RangeFinder {
  const low = parseScoreBound(min);
  const high = parseScoreBound(max);
  return (sortedSet) => ({
    start: low.isOpen ? sortedSet.firstAbove(low.score) : sortedSet.firstAtLeast(low.score),
    end: high.isOpen ? sortedSet.firstAtLeast(high.score) : sortedSet.firstAbove(high.score),
  });
}

/** Returns a function that finds the rank at which the range starts, or ends if `isMax`. */
function parseMemberBound(text: string, isMax: boolean): (sortedSet: SortedSetValue) => number {
  if (text === '-') return () => 0;
  if (text === '+') return (sortedSet) => sortedSet.size;
  const isClosed = text.startsWith('[');
  if (!isClosed && !text.startsWith('(')) throw NOT_LEX_RANGE;
  const member = text.slice(1);
  const isAfterMember = isMax ? isClosed : !isClosed;
  if (isAfterMember) return (sortedSet) => sortedSet.firstMemberAbove(member);
  return (sortedSet) => sortedSet.firstMemberAtLeast(member);
}

/** Members in byte order from `min` to `max`: `-`, `+`, `[member` or `(member`. */
export function memberRange(min: string, max: string): RangeFinder {
  const findStart = parseMemberBound(min, false);
  const findEnd = parseMemberBound(max, true);
  return (sortedSet) => ({ start: findStart(sortedSet), end: findEnd(sortedSet) });
}

const SIGNIFICANT_DIGITS = 17;

/** Formats a double like printf's %.17g. Redis does this only in ZSCAN of a large sorted set. */
export function formatPrecise(value: number): string {
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isSafeInteger(value)) return String(value);
  if (Math.abs(value) === Number.POSITIVE_INFINITY) return value > 0 ? 'inf' : '-inf';
  const magnitude = Math.abs(value);
  if (magnitude >= 1e-3 && magnitude < 1e11) {
    // Such a multiple of 1/16 has at most 15 digits, so its shortest form is exact.
    if (Number.isInteger(16 * value)) return String(value);
    const text = value.toPrecision(SIGNIFICANT_DIGITS);
    return text.endsWith('0') ? text.replace(/0+$/, '') : text;
  }
  return generalNotation(value.toExponential(SIGNIFICANT_DIGITS - 1), SIGNIFICANT_DIGITS);
}
