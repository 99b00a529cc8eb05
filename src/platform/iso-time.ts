// Converts between Unix time and ISO 8601.

/** Formats Unix ms, such as `2026-01-31T12:00:00.000Z`. */
export function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Returns Unix ms, or NaN if invalid. A time without a zone is local time. */
export function parseIsoTime(text: string): number {
  return Date.parse(text);
}

/** A number is Unix ms, and a string is ISO 8601. */
export type PointInTime = Date | number | string;

/** Unix ms, or NaN if `time` is invalid. */
export function epochMsOf(time: PointInTime): number {
  return new Date(typeof time === 'bigint' ? Number(time) : time).getTime();
}
