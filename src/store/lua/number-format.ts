// Formats a double like `%.<precision>g` in C, which Lua and cjson use for numbers. When a value
// lies exactly between two results, JavaScript rounds up but C rounds to even, so such ties are
// detected with exact arithmetic.

import { POWERS_OF_TEN, productError } from '../../base/text/grisu.js';
import { putDigits, putInteger } from '../../base/text/latin1.js';

/** `%g` prints smaller values with an exponent. */
const PLAIN_MIN = 1e-4;
const LOW_DIGITS = 9;
const ZERO = 0x30;
const POINT = 0x2e;

/** Room for any result of putPlainGeneral. */
export const PLAIN_BYTES_MAX = 24;

/** `precision`: number of significant digits, 1 to 14. */
export function formatGeneral(value: number, precision: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (Object.is(value, -0)) return '-0';
  return generalNotation(roundedExponential(value, precision), precision);
}

/** Writes the text of formatGeneral, and returns its end. Returns -1 if it may have an exponent. */
export function putPlainGeneral(
  bytes: Buffer,
  at: number,
  value: number,
  precision: number,
): number {
  const size = Math.abs(value);
  const limit = POWERS_OF_TEN[precision]!;
  if (Number.isInteger(value) && size < limit && !Object.is(value, -0))
    return putInteger(bytes, at, value);
  // With one digit, formatGeneral rounds every tie down, and released logs depend on that.
  if (precision === 1 || !(size >= PLAIN_MIN && size < limit - 1)) return -1;
  let places = precision + 3;
  while (size * POWERS_OF_TEN[places]! >= limit) places--;
  const below = Math.floor(size * POWERS_OF_TEN[places]!);
  const beyondHalf = productError(size, POWERS_OF_TEN[places]!, below + 0.5);
  const roundsUp = beyondHalf === 0 ? below % 2 === 1 : beyondHalf > 0;
  if (value < 0) bytes[at] = 0x2d;
  return putDecimal(bytes, value < 0 ? at + 1 : at, below + Number(roundsUp), places);
}

/** Writes digits / 10^places, without trailing zeros. */
function putDecimal(bytes: Buffer, at: number, digits: number, places: number): number {
  const high = Math.floor(digits / 1e9);
  const low = (digits - high * 1e9) | 0;
  const width = places + 1;
  let end =
    high === 0
      ? putDigits(bytes, at + 1, low, width)
      : putDigits(bytes, putDigits(bytes, at + 1, high | 0, width - LOW_DIGITS), low, LOW_DIGITS);
  const point = end - width;
  for (let i = at; i < point; i++) bytes[i] = bytes[i + 1]!;
  bytes[point] = POINT;
  while (bytes[end - 1] === ZERO) end--;
  return end === point + 1 ? point : end;
}

/** Rewrites a result of `toExponential` with `precision` digits in the notation of `%g`. */
export function generalNotation(exponential: string, precision: number): string {
  const [mantissa, exponentText] = exponential.split('e') as [string, string];
  const exponent = Number(exponentText);
  const sign = mantissa.startsWith('-') ? '-' : '';
  const digits = mantissa.replace(/[-.]/g, '').replace(/0+$/, '') || '0';
  if (exponent < -4 || exponent >= precision) {
    const fraction = digits.length > 1 ? `.${digits.slice(1)}` : '';
    const size = String(Math.abs(exponent)).padStart(2, '0');
    return `${sign}${digits[0]}${fraction}e${exponent < 0 ? '-' : '+'}${size}`;
  }
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${digits}`;
  const whole = digits.slice(0, exponent + 1).padEnd(exponent + 1, '0');
  const fraction = digits.slice(exponent + 1);
  return `${sign}${whole}${fraction === '' ? '' : `.${fraction}`}`;
}

/** A double may need more digits, but a tie at up to 14 digits is exact within 60. */
const EXACT_DIGITS = 60;

function roundedExponential(value: number, precision: number): string {
  const rounded = value.toExponential(precision - 1);
  const longer = value.toExponential(precision);
  if (!longer.includes('5e') || Number(longer) !== value) return rounded;
  const exact = value.toExponential(EXACT_DIGITS);
  const point = exact.indexOf('.') + precision;
  const rest = exact.slice(point, exact.indexOf('e'));
  if (!/^50*$/.test(rest) || Number(exact.slice(point - 1, point)) % 2 === 1) return rounded;
  const keptDigits = exact.slice(0, point).replace(/\.$/, '');
  return keptDigits + exact.slice(exact.indexOf('e'));
}
