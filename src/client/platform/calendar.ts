// The times of a cron expression in a time zone. Daylight saving time is handled as in Vixie cron.
// For fixed times, a skipped time runs right after the gap and a repeated time runs once. An
// expression with a wildcard in its time of day follows the clock.

import { Cron } from 'croner';

export interface CronTimes {
  /** The first run time after `ms`, or null if there is none. */
  next(ms: number): number | null;
  /** The last run time at or before `ms`, or null if there is none. */
  latest(ms: number): number | null;
}

/** Validated zone names in lower case. Cached because validation allocates a large formatter. */
const knownZones = new Set<string>();

/** Throws if the expression or the time zone, such as Europe/Berlin, is invalid. */
export function cronTimes(expression: string, timeZone: string): CronTimes {
  try {
    if (!knownZones.has(timeZone.toLowerCase())) new Intl.DateTimeFormat('en', { timeZone });
    knownZones.add(timeZone.toLowerCase());
  } catch {
    throw new Error(
      `${JSON.stringify(timeZone)} is not a time zone; expected one like Europe/Berlin`,
    );
  }
  // Validate the original expression first, so that errors quote what the user wrote.
  new Cron(expression);
  const listed = expandStepRanges(expression);
  // A parsed expression takes about 80 KB, so an idle schedule keeps only the text.
  const parse = (): Cron => new Cron(listed, { timezone: timeZone, fixedTimeRule: 'no-wildcard' });
  // A waiting schedule repeats its question at each check.
  let cached: { readonly after: number; readonly next: number | null } | null = null;
  return {
    next(ms) {
      if (cached?.after !== ms) {
        cached = { after: ms, next: parse().nextRun(new Date(ms))?.getTime() ?? null };
      }
      return cached.next;
    },
    latest: (ms) =>
      parse()
        .previousRuns(1, new Date(ms + 1))[0]
        ?.getTime() ?? null,
  };
}

/** Turns `0-4/2` into `0,2,4` in the time of day, because croner treats any step as a wildcard. */
function expandStepRanges(expression: string): string {
  const fields = expression.trim().split(/\s+/);
  const timeFields = fields.length > 5 ? 3 : 2;
  const list = (range: string, from: string, to: string, step: string): string => {
    const values: number[] = [];
    for (let value = Number(from); value <= Number(to); value += Number(step)) values.push(value);
    return values.join(',') || range;
  };
  return fields
    .map((field, at) => (at < timeFields ? field.replace(/(\d+)-(\d+)\/(\d+)/g, list) : field))
    .join(' ');
}

/** Aligns runs to the Unix epoch, so that all processes compute the same times. */
export function intervalTimes(everyMs: number): CronTimes {
  const latest = (ms: number): number => Math.floor(ms / everyMs) * everyMs;
  return { next: (ms) => latest(ms) + everyMs, latest };
}
