// The decimal digits of a double by Grisu2 (F. Loitsch, "Printing Floating-Point Numbers Quickly
// and Accurately with Integers", PLDI 2010), which Redis 7.2 uses to print scores. The digits that
// JavaScript prints are always the shortest; those of Grisu2 are one longer for about one double in
// a thousand. To get the same digits as Redis, the cached powers are the same too: 10^(8i - 348)
// rounded to 64 bits, selected so that the scaled binary exponent is in [-60, -32].

const FRACTION_BITS = 52n;
const HIDDEN_BIT = 1n << FRACTION_BITS;
const EXPONENT_BIAS = 1075;

const POWER_COUNT = 87;
const POWER_FIRST = -348;
const POWER_STEP = 8;
const SCALED_EXPONENT_MIN = -60;
const SCALED_EXPONENT_MAX = -32;

/** A power of ten as fraction * 2^exponent, where the fraction has exactly 64 bits. */
interface CachedPower {
  readonly fraction: bigint;
  readonly exponent: number;
}

/** Digits d1 d2 ... dn and `power`, for d1d2...dn * 10^power. */
export interface Digits {
  readonly digits: string;
  readonly power: number;
}

const powers: readonly CachedPower[] = Array.from({ length: POWER_COUNT }, (_, i) =>
  powerOfTen(POWER_FIRST + i * POWER_STEP),
);

function powerOfTen(k: number): CachedPower {
  // Enough bits for the largest power, with more than 64 for the smallest.
  const guard = 1300n;
  const exact =
    k < 0 ? (1n << (2n * guard)) / 10n ** BigInt(-k) : (10n ** BigInt(k)) << (2n * guard);
  const excess = exact.toString(2).length - 64;
  const rounded = ((exact >> BigInt(excess - 1)) + 1n) >> 1n;
  return { fraction: rounded, exponent: excess - Number(2n * guard) };
}

/** Selects the power of ten that scales 2^exponent, from the same first estimate as Redis. */
function cachedPowerIndex(exponent: number): number {
  const guess = Math.trunc(-(exponent + POWER_COUNT) * 0.30102999566398114);
  let i = Math.trunc((guess - POWER_FIRST) / POWER_STEP);
  for (;;) {
    const scaled = exponent + powers[i]!.exponent + 64;
    if (scaled < SCALED_EXPONENT_MIN) i++;
    else if (scaled > SCALED_EXPONENT_MAX) i--;
    else return i;
  }
}

const scratchView = new DataView(new ArrayBuffer(8));

/** The upper 64 bits of the product, rounded. */
function multiplyHigh(a: bigint, b: bigint): bigint {
  return (a * b + (1n << 63n)) >> 64n;
}

/** The powers of ten that a double holds exactly. */
export const POWERS_OF_TEN = [
  1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17,
  1e18, 1e19, 1e20, 1e21, 1e22,
];
/** Two decimals with this many digits are further apart than adjacent doubles. */
const FAST_DIGITS_MAX = 15;
const HIGH_DIGITS = 9;
/** Grisu2 knows the interval to a thousandth of its width. */
const INTERVAL_ERROR = 0.004;
const DEKKER_SPLITTER = 2 ** 27 + 1;

/**
 * Fast path: reuses JavaScript's digits when Grisu2 must agree. That holds unless they are near the
 * edge of the rounding interval, or other digits are nearly as close. Otherwise returns null.
 */
function fastPathDigits(value: number): Digits | null {
  const text = value.toExponential();
  const split = text.indexOf('e');
  let high = text.charCodeAt(0) - 48;
  let low = 0;
  let lowScale = 1;
  // Two parts, because a double cannot hold 17 digits.
  for (let at = 2; at < split; at++) {
    const digit = text.charCodeAt(at) - 48;
    if (at <= HIGH_DIGITS) high = 10 * high + digit;
    else {
      low = 10 * low + digit;
      lowScale *= 10;
    }
  }
  const digits = text[0]! + text.slice(2, split);
  const places = digits.length - 1 - Number(text.slice(split + 1));
  if (places <= 0 || places >= POWERS_OF_TEN.length) return null;
  return isUnambiguous(value, places, high * lowScale, low) ? { digits, power: -places } : null;
}

/**
 * The number of decimal places that Grisu2 gives a positive fraction, found without making a
 * string. Returns 0 if there are more than `placesMax`, or if only a search can tell.
 */
export function shortDecimalPlaces(value: number, placesMax: number): number {
  for (let places = 1; places <= placesMax; places++) {
    const scale = POWERS_OF_TEN[places]!;
    const digits = Math.round(value * scale);
    if (digits >= POWERS_OF_TEN[FAST_DIGITS_MAX]!) return 0;
    if (digits / scale === value) return isUnambiguous(value, places, digits, 0) ? places : 0;
  }
  return 0;
}

/** Whether Grisu2 must choose (high + low) / 10^places among the decimals that round to `value`. */
function isUnambiguous(value: number, places: number, high: number, low: number): boolean {
  const scale = POWERS_OF_TEN[places]!;
  const error = Math.abs(productError(value, scale, high) - low);
  if (error === 0 && low === 0) return true;
  // Clearing the fraction leaves the power of two at or below the value.
  scratchView.setFloat64(0, value);
  scratchView.setUint32(0, scratchView.getUint32(0) & 0x7ff00000);
  scratchView.setUint32(4, 0);
  const power = scratchView.getFloat64(0);
  const interval = power * Number.EPSILON * scale;
  return value !== power && error < Math.min(interval, 1) / 2 - INTERVAL_ERROR * interval;
}

/** Computes a * b - near exactly (Dekker's product). `near` must be very close to a * b. */
export function productError(a: number, b: number, near: number): number {
  const product = a * b;
  const aHigh = a * DEKKER_SPLITTER - (a * DEKKER_SPLITTER - a);
  const aLow = a - aHigh;
  const bHigh = b * DEKKER_SPLITTER - (b * DEKKER_SPLITTER - b);
  const bLow = b - bHigh;
  const rest = aLow * bLow - (product - aHigh * bHigh - aLow * bHigh - aHigh * bLow);
  return product - near + rest;
}

/** The number of bits of a positive integer below 2^54. */
function bitLength(value: bigint): number {
  const high = Number(value >> 32n);
  return high !== 0 ? 64 - Math.clz32(high) : 32 - Math.clz32(Number(value));
}

/** The digits of a positive finite double. */
export function grisuDigits(value: number): Digits {
  return fastPathDigits(value) ?? searchDigits(value);
}

function searchDigits(value: number): Digits {
  scratchView.setFloat64(0, value);
  const bits = scratchView.getBigUint64(0);
  const biased = Number(bits >> FRACTION_BITS);
  const stored = bits & (HIDDEN_BIT - 1n);
  const fraction = biased === 0 ? stored : stored + HIDDEN_BIT;
  const exponent = (biased === 0 ? 1 : biased) - EXPONENT_BIAS;
  // The value and the limits of the interval that rounds to it, scaled so that the upper limit has
  // 64 bits.
  const upper = 2n * fraction + 1n;
  const shift = 64 - bitLength(upper);
  const scaledExponent = exponent - 1 - shift;
  const up = BigInt(shift);
  const isPower = fraction === HIDDEN_BIT;
  const lower = isPower ? (4n * fraction - 1n) << (up - 1n) : (2n * fraction - 1n) << up;
  const i = cachedPowerIndex(scaledExponent);
  const power = powers[i]!;
  const w = multiplyHigh((2n * fraction) << up, power.fraction);
  const high = multiplyHigh(upper << up, power.fraction) - 1n;
  const low = multiplyHigh(lower, power.fraction) + 1n;
  const oneBits = -(scaledExponent + power.exponent + 64);
  return emitDigits(w, high, low, oneBits, -(POWER_FIRST + i * POWER_STEP));
}

const LIMB_BASE = 2 ** 30;

/** Emits digits of `high` until they lie above `low`. Inputs have `oneBits` fractional bits. */
function emitDigits(w: bigint, high: bigint, low: bigint, oneBits: number, power: number): Digits {
  const places = BigInt(oneBits);
  const delta = high - low;
  const distance = high - w;
  const fraction = high & ((1n << places) - 1n);
  let whole = Number(high >> places);
  let digits = '';
  let divisor = 1e9;
  for (let kappa = 9; kappa >= 0; kappa--) {
    const digit = Math.floor(whole / divisor);
    if (digit !== 0 || digits !== '') digits += digit;
    whole -= digit * divisor;
    const left = (BigInt(whole) << places) + fraction;
    if (left <= delta) {
      const unit = BigInt(divisor) << places;
      return { digits: roundLastDigit(digits, delta, left, unit, distance), power: power + kappa };
    }
    divisor /= 10;
  }
  return generateFraction(digits, fraction, delta, distance, oneBits, power);
}

/** Emits the digits after the decimal point, using 30-bit limbs because BigInt is too slow. */
function generateFraction(
  start: string,
  fraction: bigint,
  delta: bigint,
  distance: bigint,
  oneBits: number,
  power: number,
): Digits {
  const oneHigh = 2 ** (oneBits - 30);
  let restHigh = Number(fraction >> 30n);
  let restLow = Number(fraction & 0x3fffffffn);
  let deltaHigh = Number(delta >> 30n);
  let deltaLow = Number(delta & 0x3fffffffn);
  let digits = start;
  for (let kappa = -1; ; kappa--) {
    let carry = Math.floor((restLow * 10) / LIMB_BASE);
    restLow = restLow * 10 - carry * LIMB_BASE;
    restHigh = restHigh * 10 + carry;
    carry = Math.floor((deltaLow * 10) / LIMB_BASE);
    deltaLow = deltaLow * 10 - carry * LIMB_BASE;
    deltaHigh = deltaHigh * 10 + carry;
    const digit = Math.floor(restHigh / oneHigh);
    if (digit !== 0 || digits !== '') digits += digit;
    restHigh -= digit * oneHigh;
    if (restHigh < deltaHigh || (restHigh === deltaHigh && restLow < deltaLow)) {
      const rest = joinLimbs(restHigh, restLow);
      const scaled = distance * 10n ** BigInt(-kappa);
      const one = 1n << BigInt(oneBits);
      return {
        digits: roundLastDigit(digits, joinLimbs(deltaHigh, deltaLow), rest, one, scaled),
        power: power + kappa,
      };
    }
  }
}

function joinLimbs(high: number, low: number): bigint {
  return (BigInt(high) << 30n) | BigInt(low);
}

/** Decreases the last digit while that is closer to the value and still within the interval. */
function roundLastDigit(
  digits: string,
  delta: bigint,
  start: bigint,
  unit: bigint,
  distance: bigint,
): string {
  let rest = start;
  let last = digits.charCodeAt(digits.length - 1);
  while (
    rest < distance &&
    delta - rest >= unit &&
    (rest + unit < distance || distance - rest > rest + unit - distance)
  ) {
    last--;
    rest += unit;
  }
  return digits.slice(0, -1) + String.fromCharCode(last);
}
