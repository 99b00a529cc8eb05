// The target of a point-in-time recovery.

import { parseIsoTime } from '../../platform/time/iso-time.js';

/** A log index, or Unix time in ms. Both are inclusive. */
export type RestorePoint = { readonly index: number } | { readonly time: number };

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export interface TimedIndex {
  readonly index: number;
  readonly time: number;
}

export function isWithin({ index, time }: TimedIndex, moment: RestorePoint | null): boolean {
  if (moment === null) return true;
  return 'index' in moment ? index <= moment.index : time <= moment.time;
}

/** True for a position at or after the restore point. The latest state has no such position. */
export function reaches({ index, time }: TimedIndex, moment: RestorePoint | null): boolean {
  if (moment === null) return false;
  return 'index' in moment ? index >= moment.index : time >= moment.time;
}

/** Parses a log index or an ISO 8601 time, which defaults to the local zone. Null if invalid. */
export function parseRestorePoint(text: string): RestorePoint | null {
  if (/^\d{1,15}$/.test(text)) return { index: Number(text) };
  const time = parseIsoTime(text.trim().replace(/ (?=Z$|[+-])/i, ''), 'local');
  return Number.isNaN(time) ? null : { time };
}
