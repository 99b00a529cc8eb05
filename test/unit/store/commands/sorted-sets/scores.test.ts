// Scores and ranges of sorted set commands.

import { describe, expect, it } from 'vitest';
import { double } from '../../../../../src/store/commands/arguments.js';
import {
  formatPrecise,
  memberRange,
  scoreRange,
} from '../../../../../src/store/commands/sorted-sets/scores.js';
import { SortedSetValue } from '../../../../../src/store/keyspace/sorted-set.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';

const scores = SortedSetValue.restore(
  [-Infinity, -1, 0, 1, 1.5, 2, Infinity].map((score, i) => [`m${i}`, score] as const),
  'listpack',
);
const names = SortedSetValue.restore(
  ['', 'a', 'ab', 'b', '\xff'].map((name) => [name, 1] as const),
  'listpack',
);

function errorTextOf(action: () => unknown): string {
  try {
    action();
  } catch (error) {
    if (error instanceof ErrorReply) return error.text;
    throw error;
  }
  return '';
}

describe('scoreRange', () => {
  it.each([
    ['-inf', '+inf', 0, 7],
    ['(-inf', '(inf', 1, 6],
    ['1', '2', 3, 6],
    ['(1', '(2', 4, 5],
    ['-0', '0', 2, 3],
    ['', '', 2, 3],
    ['(', '1', 3, 4],
    [' 1', '\t1', 3, 4],
    ['1e400', '1e400', 6, 7],
    ['-1e-400', '1e-400', 2, 3],
    ['0x1', '1\0ignored', 3, 4],
  ])('selects the ranks between %j and %j', (min, max, start, end) => {
    expect(scoreRange(min, max)(scores)).toEqual({ start, end });
  });

  it('is empty if the bounds are reversed', () => {
    const { start, end } = scoreRange('2', '1')(scores);
    expect(end - start).toBeLessThanOrEqual(0);
  });

  it.each(['x', '1x', '1 ', 'nan', '((1', ' ', '[1'])('refuses %j', (bound) => {
    expect(errorTextOf(() => scoreRange(bound, '1'))).toBe('ERR min or max is not a float');
    expect(errorTextOf(() => scoreRange('1', bound))).toBe('ERR min or max is not a float');
  });
});

describe('memberRange', () => {
  it.each([
    ['-', '+', 0, 5],
    ['[a', '[b', 1, 4],
    ['(a', '(b', 2, 3],
    ['[', '(', 0, 0],
    ['[aa', '+', 2, 5],
    ['+', '+', 5, 5],
    ['-', '-', 0, 0],
    ['[\xff', '+', 4, 5],
  ])('selects the ranks between %j and %j', (min, max, start, end) => {
    expect(memberRange(min, max)(names)).toEqual({ start, end });
  });

  it.each(['', 'a', '-x', '++'])('refuses %j', (bound) => {
    const text = 'ERR min or max not valid string range item';
    expect(errorTextOf(() => memberRange(bound, '+'))).toBe(text);
  });
});

describe('double', () => {
  it('accepts doubles and infinities only', () => {
    expect(double('-2.5e3')).toBe(-2500);
    expect(double('+Infinity')).toBe(Number.POSITIVE_INFINITY);
    for (const text of ['', ' 1', '1 ', 'nan', '1e400', '1e-400', 'x']) {
      expect(errorTextOf(() => double(text))).toBe('ERR value is not a valid float');
    }
  });
});

describe('formatPrecise', () => {
  /** The right column is what printf("%.17g") of C gives. */
  it.each([
    [0, '0'],
    [-0, '-0'],
    [3, '3'],
    [-2.5, '-2.5'],
    [0.1, '0.10000000000000001'],
    [1 / 3, '0.33333333333333331'],
    [1e-4, '0.0001'],
    [1e-5, '1.0000000000000001e-05'],
    [123456789012345680, '1.2345678901234568e+17'],
    [12345678901234568, '12345678901234568'],
    [1e16, '10000000000000000'],
    [1e17, '1e+17'],
    [1e100, '1e+100'],
    [5e-324, '4.9406564584124654e-324'],
    [-1.7976931348623157e308, '-1.7976931348623157e+308'],
    [Number.POSITIVE_INFINITY, 'inf'],
    [Number.NEGATIVE_INFINITY, '-inf'],
  ])('prints %d as %s', (value, text) => {
    expect(formatPrecise(value)).toBe(text);
  });
});
