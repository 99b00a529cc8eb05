// Converts the expiry arguments of SET, GETEX, EXPIRE and similar commands to Unix time in ms. As
// in Redis, an int64 overflow is rejected before anything changes.
// DIVERGES: times are capped at 2^53 - 1 ms (the year 287396).

import { INT64_MAX, INT64_MIN } from '../../base/text/numbers.js';
import { int64 } from './arguments.js';
import { invalidExpire } from './errors.js';

/** Milliseconds in a unit of the argument. */
export type TimeUnit = 1 | 1000;

/** The options that give an expiry, by lower-case name. */
export const EXPIRY_OPTIONS = new Map<string, { unit: TimeUnit; relative: boolean }>([
  ['ex', { unit: 1000, relative: true }],
  ['px', { unit: 1, relative: true }],
  ['exat', { unit: 1000, relative: false }],
  ['pxat', { unit: 1, relative: false }],
]);

/**
 * `text` times `unit` plus `base`, which is 0 for absolute times, otherwise the replicated time.
 * The result may be in the past. Throws if it is not an int64.
 */
export function deadline(command: string, text: string, unit: TimeUnit, base: number): number {
  return deadlineOf(command, int64(text), unit, base);
}

/** Like `deadline`, but rejects arguments that are not positive, as SET and GETEX do. */
export function futureDeadline(
  command: string,
  text: string,
  unit: TimeUnit,
  base: number,
): number {
  const value = int64(text);
  if (value <= 0) throw invalidExpire(command);
  return deadlineOf(command, value, unit, base);
}

function deadlineOf(command: string, value: number | bigint, unit: TimeUnit, base: number): number {
  if (typeof value === 'number' && Math.abs(value) < 2 ** 43) return value * unit + base;
  const scaled = BigInt(value) * BigInt(unit);
  if (scaled > INT64_MAX || scaled < INT64_MIN) throw invalidExpire(command);
  const expiryTimestamp = scaled + BigInt(base);
  if (expiryTimestamp > INT64_MAX) throw invalidExpire(command);
  const limit = Number.MAX_SAFE_INTEGER;
  return Math.max(-limit, Math.min(limit, Number(expiryTimestamp)));
}
