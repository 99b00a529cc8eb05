// Parses Go-style durations ("100ms", "1h30m", "1.5s", "500us") into milliseconds.

const MS: Readonly<Record<string, number>> = {
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ns: 1e-6,
};
const DURATION = /^(?:[0-9]+(?:\.[0-9]+)?(?:h|ms|m|s|us|µs|μs|ns))+$/;
const PART = /([0-9]+(?:\.[0-9]+)?)(h|ms|m|s|us|µs|μs|ns)/g;

/**
 * Milliseconds, exact to 1 ns up to 100 days and to 1 ms beyond; null when `text` is not a
 * duration. "0" is zero.
 */
export function parseDuration(text: string): number | null {
  if (text === '0') return 0;
  if (!DURATION.test(text)) return null;
  let ns = 0;
  for (const [, digits = '', unit = ''] of text.matchAll(PART)) {
    ns += Number(digits) * (MS[unit] ?? 0) * 1e6;
  }
  const rounded = Math.round(ns);
  const ms = Number.isSafeInteger(rounded) ? rounded / 1e6 : Math.round(ns / 1e6);
  return Number.isSafeInteger(Math.round(ms)) ? ms : null;
}
