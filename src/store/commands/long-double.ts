// Arithmetic of the 80-bit x87 extended type, in which Redis computes INCRBYFLOAT and its like:
// parses decimal and hexadecimal text, adds, compares, and prints with 17 decimals.
//
// Each step rounds to a 64-bit mantissa, to nearest with ties to even, like the hardware and the C
// library. It uses BigInt, since a double has 11 bits less.

import { countDigits } from '../keyspace/work.js';

const MANTISSA_BITS = 64;
/** The exponent of subnormal numbers. */
const EXPONENT_MIN = -16445;
/** The largest finite value is (2^64 - 1) * 2^16320. */
const EXPONENT_MAX = 16320;
/** With a larger exponent, any text of valid length is infinite or zero. */
const DECIMAL_EXPONENT_LIMIT = 20_000;
/** Redis parses a long double in a 5 KiB buffer, which includes the terminating NUL. */
const TEXT_LENGTH_MAX = 5119;
const PRINTED_DECIMALS = 17n;

/** mantissa * 2^exponent; zero has mantissa 0n. */
interface FiniteValue {
  readonly mantissa: bigint;
  readonly exponent: number;
}

export type LongDouble = FiniteValue | 'inf' | '-inf';

const ZERO: FiniteValue = { mantissa: 0n, exponent: 0 };
export const LONG_DOUBLE_MAX: LongDouble = { mantissa: 2n ** 64n - 1n, exponent: EXPONENT_MAX };
const DECIMAL = /^([+-]?)([0-9]*)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]+))?$/;
const HEXADECIMAL = /^([+-]?)0[xX]([0-9a-fA-F]*)(?:\.([0-9a-fA-F]*))?(?:[pP]([+-]?[0-9]+))?$/;
const INFINITY = /^([+-]?)inf(?:inity)?$/i;

/** True if Redis accepts the text: infinities are valid, NaN and out-of-range values are not. */
export function isLongDouble(text: string): boolean {
  return parseLongDouble(text) !== null;
}

export function isFiniteLongDouble(text: string): boolean {
  const value = parseLongDouble(text);
  return value !== null && typeof value === 'object';
}

/**
 * The sum as Redis prints it: at most 17 decimals, no trailing zeros, no exponent. Null if a text
 * is not a long double or the sum is infinite or not a number.
 */
export function addLongDouble(a: string, b: string): string | null {
  const left = parseLongDouble(a);
  const right = parseLongDouble(b);
  if (left === null || right === null) return null;
  if (typeof left === 'string' || typeof right === 'string') return null;
  const sum = add(left, right);
  return sum === null ? null : formatFixed(sum);
}

/** An overflow gives an infinity. The operands must not be opposite infinities. */
export function sumOfLongDoubles(a: LongDouble, b: LongDouble): LongDouble {
  if (typeof a === 'string') return a;
  if (typeof b === 'string') return b;
  return add(a, b) ?? (a.mantissa < 0n ? '-inf' : 'inf');
}

export function negateLongDouble(value: LongDouble): LongDouble {
  if (typeof value === 'string') return value === 'inf' ? '-inf' : 'inf';
  return { ...value, mantissa: -value.mantissa };
}

/** Negative if a < b, 0 if they are equal, and positive otherwise. */
export function compareLongDoubles(a: LongDouble, b: LongDouble): number {
  if (a === b) return 0;
  const difference = sumOfLongDoubles(a, negateLongDouble(b));
  if (typeof difference === 'string') return difference === 'inf' ? 1 : -1;
  return Math.sign(Number(difference.mantissa));
}

export function formatLongDouble(value: LongDouble): string {
  return typeof value === 'string' ? value : formatFixed(value);
}

/** Null if the text is not a number, or is finite but out of range (ERANGE in strtold). */
export function parseLongDouble(text: string): LongDouble | null {
  if (text.length > TEXT_LENGTH_MAX) return null;
  countDigits(text.length);
  const infinity = INFINITY.exec(text);
  if (infinity !== null) return infinity[1] === '-' ? '-inf' : 'inf';
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) return fromMatch(hexadecimal, 16);
  const decimal = DECIMAL.exec(text);
  return decimal === null ? null : fromMatch(decimal, 10);
}

function fromMatch(parts: RegExpExecArray, base: 10 | 16): FiniteValue | null {
  const [, sign = '', whole = '', fraction = '', exponentText = '0'] = parts;
  if (whole.length + fraction.length === 0) return null;
  const digits = BigInt((base === 16 ? '0x' : '') + whole + fraction);
  if (digits === 0n) return ZERO;
  const exponent = clampExponent(Number(exponentText));
  const magnitude =
    base === 16
      ? roundRatio(digits, 1n, exponent - 4 * fraction.length)
      : fromDecimal(digits, exponent - fraction.length);
  if (magnitude === null || magnitude.mantissa === 0n) return null;
  return sign === '-' ? { ...magnitude, mantissa: -magnitude.mantissa } : magnitude;
}

function clampExponent(exponent: number): number {
  return Math.max(-4 * DECIMAL_EXPONENT_LIMIT, Math.min(4 * DECIMAL_EXPONENT_LIMIT, exponent));
}

function fromDecimal(digits: bigint, exponent: number): FiniteValue | null {
  if (exponent > DECIMAL_EXPONENT_LIMIT) return null;
  if (exponent < -DECIMAL_EXPONENT_LIMIT) return ZERO;
  countDigits(Math.abs(exponent));
  if (exponent >= 0) return roundRatio(digits * 10n ** BigInt(exponent), 1n, 0);
  return roundRatio(digits, 10n ** BigInt(-exponent), 0);
}

function bitLength(value: bigint): number {
  const text = value.toString(16);
  return 4 * text.length - Math.clz32(Number.parseInt(text[0]!, 16)) + 28;
}

/** numerator / denominator * 2^scale, rounded; null on overflow. Both must be positive. */
function roundRatio(numerator: bigint, denominator: bigint, scale: number): FiniteValue | null {
  const size = bitLength(numerator) - bitLength(denominator);
  // With this exponent the quotient has 64 or 65 bits. If it has 65, the next exponent is right.
  let exponent = Math.max(size - MANTISSA_BITS + scale, EXPONENT_MIN);
  let mantissa = divideRounded(numerator, denominator, exponent - scale);
  if (bitLength(mantissa) > MANTISSA_BITS) {
    exponent++;
    mantissa = divideRounded(numerator, denominator, exponent - scale);
  }
  return exponent > EXPONENT_MAX ? null : { mantissa, exponent };
}

/** numerator / (denominator * 2^shift), to nearest with ties to even. */
function divideRounded(numerator: bigint, denominator: bigint, shift: number): bigint {
  const top = shift < 0 ? numerator << BigInt(-shift) : numerator;
  const bottom = shift > 0 ? denominator << BigInt(shift) : denominator;
  const quotient = top / bottom;
  const twice = 2n * (top - quotient * bottom);
  const up = twice > bottom || (twice === bottom && (quotient & 1n) === 1n);
  return up ? quotient + 1n : quotient;
}

function add(a: FiniteValue, b: FiniteValue): FiniteValue | null {
  const exponent = Math.min(a.exponent, b.exponent);
  const sum =
    (a.mantissa << BigInt(a.exponent - exponent)) + (b.mantissa << BigInt(b.exponent - exponent));
  if (sum === 0n) return ZERO;
  const rounded = roundRatio(sum < 0n ? -sum : sum, 1n, exponent);
  if (rounded === null || sum > 0n) return rounded;
  return { ...rounded, mantissa: -rounded.mantissa };
}

/** `%.17Lf` without trailing zeros, and without a sign if the result is zero. */
function formatFixed(value: FiniteValue): string {
  const negative = value.mantissa < 0n;
  const magnitude = (negative ? -value.mantissa : value.mantissa) * 10n ** PRINTED_DECIMALS;
  const scaled =
    value.exponent >= 0
      ? magnitude << BigInt(value.exponent)
      : divideRounded(magnitude, 1n, -value.exponent);
  const digits = scaled.toString().padStart(Number(PRINTED_DECIMALS) + 1, '0');
  countDigits(digits.length);
  const point = digits.length - Number(PRINTED_DECIMALS);
  const fraction = digits.slice(point).replace(/0+$/, '');
  const text = fraction === '' ? digits.slice(0, point) : `${digits.slice(0, point)}.${fraction}`;
  return negative && text !== '0' ? `-${text}` : text;
}
