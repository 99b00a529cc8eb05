// Formats sizes, counts and durations for messages.

const BYTE_UNITS = ['B', 'KB', 'MB', 'GB', 'TB'] as const;

/** Formats a size, such as `1.2 GB`. */
export function bytesText(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(1, bytes)) / 10), BYTE_UNITS.length - 1);
  const value = bytes / 2 ** (10 * power);
  return `${value < 10 && power > 0 ? value.toFixed(1) : Math.round(value)} ${BYTE_UNITS[power]}`;
}

/** Adds thousands separators: `1,234,567`. */
export function countText(count: number): string {
  return String(Math.round(count)).replace(/\B(?=(?:\d{3})+$)/g, ',');
}

/** Pluralizes: `1 job`, `2 jobs`. */
export function pluralize(count: number, what: string): string {
  return `${countText(count)} ${what}${count === 1 ? '' : 's'}`;
}

const TIME_UNITS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const;

/** Formats a duration in its two largest units, rounded down, such as `1 h 58 min` or `3 d`. */
export function formatDuration(ms: number): string {
  const at = TIME_UNITS.findIndex(([length]) => ms >= length);
  if (at < 0) return '0 s';
  const [unit, name] = TIME_UNITS[at]!;
  const text = `${countText(Math.floor(ms / unit))} ${name}`;
  const next = TIME_UNITS[at + 1];
  const rest = next ? Math.floor((ms % unit) / next[0]) : 0;
  return next && rest > 0 ? `${text} ${rest} ${next[1]}` : text;
}
