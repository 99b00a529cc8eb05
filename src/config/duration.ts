// Parses Go-style durations ("100ms", "1h30m", "1.5s", "500us") and days ("5d") into milliseconds.

const MS_PER_UNIT: Readonly<Record<string, number>> = {
  d: 86_400_000,
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ns: 1e-6,
};
const DURATION_PATTERN = /^(?:[0-9]+(?:\.[0-9]+)?(?:d|h|ms|m|s|us|µs|μs|ns))+$/;
const DURATION_PART = /([0-9]+(?:\.[0-9]+)?)(d|h|ms|m|s|us|µs|μs|ns)/g;

/** Returns ms, or null if invalid. Precise to 1 ns up to 100 days, and to 1 ms beyond that. */
export function parseDuration(text: string): number | null {
  if (text === '0') return 0;
  if (!DURATION_PATTERN.test(text)) return null;
  let ns = 0;
  for (const [, digits = '', unit = ''] of text.matchAll(DURATION_PART)) {
    ns += Number(digits) * (MS_PER_UNIT[unit] ?? 0) * 1e6;
  }
  const rounded = Math.round(ns);
  const ms = Number.isSafeInteger(rounded) ? rounded / 1e6 : Math.round(ns / 1e6);
  return Number.isSafeInteger(Math.round(ms)) ? ms : null;
}
