// Formats a double like `%.<precision>g` in C, which Lua and cjson use for numbers. When a value
// lies exactly between two results, JavaScript rounds up but C rounds to even, so such ties are
// detected with exact arithmetic.

const POWERS_OF_TEN = Array.from({ length: 18 }, (_, exponent) => 10 ** exponent);

/** `precision`: number of significant digits, 1 to 17. */
export function formatGeneral(value: number, precision: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (Number.isInteger(value) && Math.abs(value) < POWERS_OF_TEN[precision]!) {
    return Object.is(value, -0) ? '-0' : String(value);
  }
  return generalNotation(roundedExponential(value, precision), precision);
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

/** A double may need more digits, but a tie at up to 17 digits is exact within 60. */
const EXACT_DIGITS = 60;

function roundedExponential(value: number, precision: number): string {
  const rounded = value.toExponential(precision - 1);
  const exact = value.toExponential(EXACT_DIGITS);
  const point = exact.indexOf('.') + precision;
  const rest = exact.slice(point, exact.indexOf('e'));
  if (!/^50*$/.test(rest) || Number(exact.slice(point - 1, point)) % 2 === 1) return rounded;
  const keptDigits = exact.slice(0, point).replace(/\.$/, '');
  return keptDigits + exact.slice(exact.indexOf('e'));
}
