// Formats numbers, sizes and times for display.

import { formatDuration } from '../base/text/quantities.js';

/** Marks a value as healthy, as a warning or as an error. */
export type Tone = 'good' | 'odd' | 'bad';

const BYTE_UNITS = ['B', 'KB', 'MB', 'GB', 'TB'];

function formatRounded(value: number): string {
  return value >= 10 || Number.isInteger(value) ? String(Math.round(value)) : value.toFixed(1);
}

/** Formats 1536 as `1.5 KB`. */
export function bytes(value: number): string {
  let unit = 0;
  let rest = value;
  while (rest >= 1000 && unit < BYTE_UNITS.length - 1) {
    rest /= 1024;
    unit++;
  }
  return `${formatRounded(rest)} ${BYTE_UNITS[unit]}`;
}

/** Formats 12345 as `12,345`, and 1234567 as `1.2 M`. */
export function count(value: number): string {
  if (value >= 1e6) return `${(value / 1e6).toFixed(1)} M`;
  return Math.round(value).toLocaleString('en');
}

/** Like count(), but keeps one decimal below 10. */
export function rate(value: number): string {
  return value > 0 && value < 10 ? formatRounded(value) : count(value);
}

export function latency(us: number): string {
  if (us < 1000) return `${Math.round(us)} µs`;
  return us < 1e6 ? `${formatRounded(us / 1000)} ms` : `${formatRounded(us / 1e6)} s`;
}

/** Formats 7260 seconds as `2 h 1 min`. */
export function duration(seconds: number): string {
  return formatDuration(seconds * 1000);
}

/** Formats a list as `a, b and c`. */
export function list(words: readonly string[]): string {
  if (words.length < 2) return words.join('');
  return `${words.slice(0, -1).join(', ')} and ${words.at(-1)}`;
}

/** Formats a Unix time in ms as local time, such as `17:05:09`. */
export function timeOfDay(ms: number): string {
  return new Date(ms).toLocaleTimeString('en-GB');
}

/** Formats a relative time, such as `in 5 min` or `3 h ago`. */
export function relativeTime(ms: number): string {
  const seconds = (ms - Date.now()) / 1000;
  if (seconds > -1 && seconds < 1) return 'now';
  return seconds > 0 ? `in ${duration(seconds)}` : `${duration(-seconds)} ago`;
}

/** Formats a Unix time in ms as local time, such as `28 Dec 17:05:09`. Other years are named. */
export function dateAndTime(ms: number): string {
  const date = new Date(ms);
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : 'numeric';
  const day = date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year });
  return `${day} ${timeOfDay(ms)}`;
}

/** Formats the time since a Unix time in ms. */
export function age(ms: number): string {
  return duration(Math.max(0, (Date.now() - ms) / 1000));
}

/** Formats a list as `a, b and 3 more`. */
export function shortList(words: readonly string[], shown: number): string {
  return list(
    words.length > shown ? [...words.slice(0, shown), `${words.length - shown} more`] : words,
  );
}

/** The short form of a shard ID. */
export function shortId(id: string): string {
  return id.slice(0, 8);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Pluralizes: `1 job`, `2 jobs`. */
export function pluralize(itemCount: number, what: string): string {
  return `${count(itemCount)} ${what}${itemCount === 1 ? '' : 's'}`;
}
