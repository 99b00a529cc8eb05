// Conversion between text and numbers.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  addInt64,
  DOUBLE_BYTES_MAX,
  formatDouble,
  formatShortest,
  parseDouble,
  parseInt64,
  parseSafeInteger,
  putDouble,
} from '../../../../src/base/text/numbers.js';
import { Rng } from '../../../../src/store/base/rng.js';

describe('integers', () => {
  it('are parsed from every int64 in canonical form', async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (value) => {
        const parsed = parseInt64(String(value));
        expect(BigInt(parsed!)).toBe(value);
        expect(typeof parsed).toBe(Number.isSafeInteger(Number(value)) ? 'number' : 'bigint');
      }),
    );
  });

  it.each([
    '',
    '-',
    '+1',
    '01',
    '-0',
    '1.0',
    ' 1',
    '1 ',
    '9223372036854775808',
    '-9223372036854775809',
  ])('are not parsed from %j', (text) => {
    expect(parseInt64(text)).toBeNull();
    expect(parseSafeInteger(text)).toBeNull();
  });

  it('are added if the sum is an int64', () => {
    expect(addInt64(Number.MAX_SAFE_INTEGER, 2)).toBe(9007199254740993n);
    expect(addInt64(9007199254740993n, -9007199254740993n)).toBe(0);
    expect(addInt64(2n ** 63n - 1n, 1)).toBeNull();
    expect(addInt64(-(2n ** 63n), -1)).toBeNull();
  });
});

describe('doubles', () => {
  it('are parsed to the value that was printed', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true }), (value) => {
        expect(parseDouble(formatDouble(value))).toBe(value);
        expect(parseDouble(formatShortest(value))).toBe(value);
      }),
    );
  });

  it.each([
    [3, '3'],
    [0.1, '0.1'],
    [1e17, '100000000000000000'],
    [1e20, '1e+20'],
    [123456789012345680000, '123456789012345680000'],
    [1e-7, '1e-7'],
    [0.00001, '0.00001'],
    [-1.5, '-1.5'],
    [Number.POSITIVE_INFINITY, 'inf'],
    [-0, '-0'],
  ])('%d is printed as %s', (value, text) => {
    expect(formatDouble(value)).toBe(text);
  });

  it('are not parsed from text that strtod would not use completely, or that is out of range', () => {
    for (const text of [
      '',
      'x',
      '1x',
      ' 1',
      'nan',
      '1e400',
      '-1e400',
      '1e-400',
      '0x',
      '0x1p5000',
    ]) {
      expect(parseDouble(text)).toBeNull();
    }
    expect(parseDouble('0e-400')).toBe(0);
    expect(parseDouble('0x1.8p1')).toBe(3);
    expect(parseDouble('-0x10')).toBe(-16);
    expect(parseDouble('0x20000000000001')).toBe(2 ** 53);
    expect(parseDouble('+Infinity')).toBe(Number.POSITIVE_INFINITY);
  });
});

it('parses and prints short decimals as the general algorithms do', () => {
  const rng = new Rng(1);
  const bytes = Buffer.alloc(DOUBLE_BYTES_MAX);
  const digits = (most: number): string =>
    Array.from({ length: 1 + rng.below(most) }, () => rng.below(10)).join('');
  for (let i = 0; i < 10_000; i++) {
    const text = `${i % 2 === 0 ? '' : '-'}${digits(12)}.${digits(8)}`;
    const value = Number(text);
    const printed = formatShortest(value);
    const written = bytes.toString('latin1', 0, putDouble(bytes, value));
    expect([parseDouble(text), formatDouble(value), written]).toEqual([value, printed, printed]);
  }
});
