// Conversion between text and numbers with the rules of Redis: no spaces, leading zeros or plus
// signs in integers. An int64 is a number if it is a safe integer, otherwise a bigint.

import { grisuDigits, POWERS_OF_TEN, shortDecimalPlaces } from './grisu.js';
import { latin1, putDigits, putInteger, putLatin1 } from './latin1.js';

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;
/** Integers with fewer digits are safe. */
const UNSAFE_DIGITS_MIN = 16;
const INTEGER = /^(?:0|-?[1-9][0-9]{0,18})$/;

/** An int64 in canonical decimal form, or null. */
export function parseInt64(text: string): number | bigint | null {
  const small = parseSafeInteger(text);
  if (small !== null) return small;
  if (text.length < UNSAFE_DIGITS_MIN || !INTEGER.test(text)) return null;
  const big = BigInt(text);
  return big >= INT64_MIN && big <= INT64_MAX ? toNumberIfSafe(big) : null;
}

/** A canonical decimal integer within +-(2^53 - 1), or null. */
export function parseSafeInteger(text: string): number | null {
  const length = text.length;
  if (length === 0 || length > 17) return null;
  const negative = text.charCodeAt(0) === 45;
  let at = negative ? 1 : 0;
  const first = text.charCodeAt(at);
  if (first === 48) return length === 1 ? 0 : null;
  let value = 0;
  for (; at < length; at++) {
    const digit = text.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9) return null;
    value = value * 10 + digit;
  }
  if ((negative && length === 1) || value > Number.MAX_SAFE_INTEGER) return null;
  return negative ? -value : value;
}

/** The sum, or null if it is not an int64. */
export function addInt64(a: number | bigint, b: number | bigint): number | bigint | null {
  if (typeof a === 'number' && typeof b === 'number') {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  const exact = BigInt(a) + BigInt(b);
  return exact >= INT64_MIN && exact <= INT64_MAX ? toNumberIfSafe(exact) : null;
}

/** Converts a bigint to a number if it is a safe integer. */
export function toNumberIfSafe(value: bigint): number | bigint {
  const small = Number(value);
  return Number.isSafeInteger(small) ? small : value;
}

export const DECIMAL = /^[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?$/;
const HEXADECIMAL =
  /^[+-]?0[xX](?:[0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP][+-]?[0-9]+)?$/;
const INFINITY = /^([+-]?)inf(?:inity)?$/i;

/** Parses the whole text like strtod. Null for invalid text, NaN, overflow and underflow. */
export function parseDouble(text: string): number | null {
  if (text.length <= DOUBLE_BYTES_MAX) {
    putLatin1(doubleBytes, 0, text);
    const short = parseShortDecimal(doubleBytes, 0, text.length);
    if (!Number.isNaN(short)) return short;
  }
  if (DECIMAL.test(text)) {
    const value = Number(text);
    if (Number.isFinite(value) && (value !== 0 || !/^[+-]?[0.]*[1-9]/.test(text))) return value;
    return null;
  }
  const infinity = INFINITY.exec(text);
  if (infinity !== null) return infinity[1] === '-' ? -Infinity : Infinity;
  return HEXADECIMAL.test(text) ? parseHexadecimal(text) : null;
}

/**
 * Parses digits with an optional minus sign and point, if they form a safe integer without the
 * point. Both operands of the division are then exact, so it rounds as strtod does. Otherwise NaN.
 */
export function parseShortDecimal(bytes: Buffer, start: number, end: number): number {
  if (start === end || end - start >= POWERS_OF_TEN.length) return Number.NaN;
  const first = end - start > 1 && bytes[start] === 45 ? start + 1 : start;
  let digits = 0;
  let point = -1;
  for (let at = first; at < end; at++) {
    const code = bytes[at]!;
    if (code >= 48 && code <= 57) digits = 10 * digits + (code - 48);
    else if (code === 46 && point < 0 && at > first) point = at;
    else return Number.NaN;
  }
  if (digits > Number.MAX_SAFE_INTEGER) return Number.NaN;
  const size = point < 0 ? digits : digits / POWERS_OF_TEN[end - 1 - point]!;
  return first === start ? size : -size;
}

function parseHexadecimal(text: string): number | null {
  const negative = text.startsWith('-');
  const [mantissa = '', exponentText = '0'] = text.replace(/^[+-]?0[xX]/, '').split(/[pP]/);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const digits = BigInt(`0x${whole}${fraction}`);
  // Split the power so that both factors are in range whenever the product is.
  const exponent = Math.max(-5000, Math.min(5000, Number(exponentText) - 4 * fraction.length));
  const half = Math.trunc(exponent / 2);
  const value = Number(digits) * 2 ** half * 2 ** (exponent - half);
  if (!Number.isFinite(value) || (value === 0 && digits !== 0n)) return null;
  return negative ? -value : value;
}

/** Formats a double as Redis 7.2 prints scores, such as `1.5`, `1e+20`, `-inf` or `-0`. */
export function formatDouble(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (value === Infinity) return 'inf';
  if (value === -Infinity) return '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return integerDigits(value);
  const end = putShortFraction(doubleBytes, value);
  return end > 0 ? latin1(doubleBytes, 0, end) : formatShortest(value);
}

/** Room for any result of formatDouble. */
export const DOUBLE_BYTES_MAX = 32;
/** With more decimal places, Redis may use scientific notation. */
const PLAIN_PLACES_MAX = 6;
const doubleBytes = Buffer.allocUnsafeSlow(DOUBLE_BYTES_MAX);

/** Writes the text of formatDouble to the start of `bytes`, and returns its length. */
export function putDouble(bytes: Buffer, value: number): number {
  if (Number.isSafeInteger(value) && value !== 0) return putInteger(bytes, 0, value);
  const end = putShortFraction(bytes, value);
  if (end > 0) return end;
  const text = formatDouble(value);
  putLatin1(bytes, 0, text);
  return text.length;
}

/** Like putDouble, for a fraction with few digits. Returns 0 for any other value. */
function putShortFraction(bytes: Buffer, value: number): number {
  const size = Math.abs(value);
  const whole = Math.floor(size);
  const places = whole === size ? 0 : shortDecimalPlaces(size, PLAIN_PLACES_MAX);
  if (places === 0) return 0;
  if (value < 0) bytes[0] = 45;
  const point = putInteger(bytes, value < 0 ? 1 : 0, whole);
  bytes[point] = 46;
  const scale = POWERS_OF_TEN[places]!;
  return putDigits(bytes, point + 1, (Math.round(size * scale) - whole * scale) | 0, places);
}

/** Like formatDouble, but may print large integers as `1e+18`, which DEBUG DIGEST requires. */
export function formatShortest(value: number): string {
  if (!Number.isFinite(value) || value === 0) return formatDouble(value);
  const { digits, power } = grisuDigits(Math.abs(value));
  const sign = value < 0 ? '-' : '';
  return sign + formatDigits(digits, power + digits.length - 1);
}

function integerDigits(value: number): string {
  return Number.isSafeInteger(value) ? String(value) : BigInt(value).toString();
}

/** Selects plain or scientific notation with the rules of Redis 7.2. */
function formatDigits(digits: string, exponent: number): string {
  const count = digits.length;
  const scale = exponent - count + 1;
  const size = Math.abs(exponent);
  if (scale >= 0 && size < count + 7) return digits + '0'.repeat(scale);
  if (scale < 0 && (scale > -7 || size < 4)) {
    const point = count + scale;
    if (point <= 0) return `0.${'0'.repeat(-point)}${digits}`;
    return `${digits.slice(0, point)}.${digits.slice(point)}`;
  }
  const fraction = count > 1 ? `.${digits.slice(1)}` : '';
  return `${digits[0]}${fraction}e${exponent < 0 ? '-' : '+'}${size}`;
}

/** True for a non-negative safe integer. */
export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
