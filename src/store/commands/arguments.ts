// Shared argument parsers. Most throw the same error reply as Redis.

import { parseDouble, parseInt64, parseSafeInteger } from '../../base/text/numbers.js';
import type { Database } from '../keyspace/database.js';
import { DATABASE_COUNT } from '../keyspace/keyspace.js';
import { ErrorReply } from '../resp/reply.js';
import {
  DATABASE_OUT_OF_RANGE,
  IMPORT_IN_PROGRESS,
  NOT_FLOAT,
  NOT_INTEGER,
  SYNTAX,
} from './errors.js';
import type { CommandContext } from './spec.js';

export function int64(text: string, error: ErrorReply = NOT_INTEGER): number | bigint {
  const value = parseInt64(text);
  if (value === null) throw error;
  return value;
}

/** Parses an int64 index, count or offset. Clamps it to +-(2^53 - 1), beyond any real length. */
export function integer(text: string, error: ErrorReply = NOT_INTEGER): number {
  const small = parseSafeInteger(text);
  if (small !== null) return small;
  const value = parseInt64(text);
  if (value === null) throw error;
  return value > 0 ? Number.MAX_SAFE_INTEGER : -Number.MAX_SAFE_INTEGER;
}

/** Parses a counter's value. DIVERGES: it is capped at 2^52, so that increments stay exact. */
export function counter(text: string, error?: ErrorReply): number {
  return Math.min(integer(text, error), 2 ** 52);
}

/** A double other than NaN. */
export function double(text: string, error: ErrorReply = NOT_FLOAT): number {
  const value = parseDouble(text);
  if (value === null) throw error;
  return value;
}

/** Returns args[at], or throws a syntax error if it is missing. */
export function argument(args: readonly string[], at: number): string {
  const value = args[at];
  if (value === undefined) throw SYNTAX;
  return value;
}

const OUT_OF_INT32_RANGE = new ErrorReply(
  'ERR value is out of range, value must between -2147483648 and 2147483647',
);

/** Parses a 32-bit integer. Throws `error` for anything else. */
export function int32(text: string, error: ErrorReply): number {
  const value = integer(text, error);
  if (value < -(2 ** 31) || value >= 2 ** 31) throw error;
  return value;
}

/** Parses an integer, and throws `rangeError` unless it is in [0, max]. */
export function unsigned(text: string, rangeError: ErrorReply, max = Infinity): number {
  const value = integer(text);
  if (value < 0 || value > max) throw rangeError;
  return value;
}

const TIMEOUT_NOT_FLOAT = new ErrorReply('ERR timeout is not a float or out of range');
const TIMEOUT_TOO_LONG = new ErrorReply('ERR timeout is out of range');
const TIMEOUT_NOT_INTEGER = new ErrorReply('ERR timeout is not an integer or out of range');
const TIMEOUT_NEGATIVE = new ErrorReply('ERR timeout is negative');

/** Parses a timeout in fractional seconds, and returns milliseconds. */
export function seconds(text: string): number {
  const timeout = Math.ceil(double(text, TIMEOUT_NOT_FLOAT) * 1000);
  if (timeout < 0) throw TIMEOUT_NEGATIVE;
  if (timeout >= 2 ** 63) throw TIMEOUT_TOO_LONG;
  return timeout;
}

/** Parses a timeout in milliseconds. */
export function milliseconds(text: string): number {
  const timeout = integer(text, TIMEOUT_NOT_INTEGER);
  if (timeout < 0) throw TIMEOUT_NEGATIVE;
  return timeout;
}

/** Parses a database index. Returns the error reply of SELECT if it is invalid. */
export function databaseIndex(text: string): number | ErrorReply {
  const value = parseInt64(text);
  if (value === null) return NOT_INTEGER;
  if (value < -(2 ** 31) || value >= 2 ** 31) return OUT_OF_INT32_RANGE;
  return value >= 0 && value < DATABASE_COUNT ? Number(value) : DATABASE_OUT_OF_RANGE;
}

export function database(context: CommandContext, text: string): Database {
  const index = databaseIndex(text);
  if (index instanceof ErrorReply) throw index;
  const found = context.keyspace.database(index);
  if (found.isImporting) throw IMPORT_IN_PROGRESS;
  return found;
}
