// Converts between Unix time and ISO 8601.

/** Formats Unix ms, such as `2026-01-31T12:00:00.000Z`. */
export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

const DATE_ALONE = /^[\d-]+$/;
const ENDS_WITH_OFFSET = /[T ][\d:.,]+(?:Z|[+-][\d:]+)$/i;

/**
 * Returns Unix ms, or NaN for anything but an existing ISO 8601 time. `zone` is for a time that has
 * neither an offset nor a zone in brackets.
 */
export function parseIsoTime(text: string, zone: 'UTC' | 'local' = 'UTC'): number {
  try {
    if (text.endsWith(']')) return Temporal.ZonedDateTime.from(text).epochMilliseconds;
    if (ENDS_WITH_OFFSET.test(text)) return Temporal.Instant.from(text).epochMilliseconds;
    const zoneId = zone === 'UTC' ? zone : Temporal.Now.timeZoneId();
    return Temporal.PlainDateTime.from(text).toZonedDateTime(zoneId).epochMilliseconds;
  } catch {
    return Number.NaN;
  }
}

/** A number is Unix ms, a string is ISO 8601, and the last is a Temporal instant or zoned time. */
export type PointInTime = Date | number | string | { readonly epochMilliseconds: number };

/** Unix ms, or NaN if `time` is invalid. As with Date, a time is local and a date alone is UTC. */
export function epochMsOf(time: PointInTime): number {
  if (typeof time === 'string') {
    const text = time.trim();
    return parseIsoTime(text, DATE_ALONE.test(text) ? 'UTC' : 'local');
  }
  if (typeof time === 'object' && 'epochMilliseconds' in time) return time.epochMilliseconds;
  return new Date(typeof time === 'bigint' ? Number(time) : time).getTime();
}
