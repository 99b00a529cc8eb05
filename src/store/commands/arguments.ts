// Parsing of arguments, shared by the families. Most functions throw the error that Redis replies.

import { parseDouble, parseInt64, parseSafeInteger } from '../../base/numbers.js';
import type { Database } from '../keyspace/database.js';
import { DATABASE_COUNT } from '../keyspace/keyspace.js';
import { ErrorReply } from '../resp/reply.js';
import { DATABASE_OUT_OF_RANGE, NOT_FLOAT, NOT_INTEGER, SYNTAX, TAKES_IMPORT } from './errors.js';
import type { CommandContext } from './spec.js';

/** An int64 argument. */
export function int64(text: string, error: ErrorReply = NOT_INTEGER): number | bigint {
  const value = parseInt64(text);
  if (value === null) throw error;
  return value;
}

/**
 * An int64 argument that is an index, a count or an offset. Values beyond +-(2^53 - 1) become that,
 * since no value is as long.
 */
export function integer(text: string, error: ErrorReply = NOT_INTEGER): number {
  const small = parseSafeInteger(text);
  if (small !== null) return small;
  const value = parseInt64(text);
  if (value === null) throw error;
  return value > 0 ? Number.MAX_SAFE_INTEGER : -Number.MAX_SAFE_INTEGER;
}

/**
 * An int64 argument that sets a counter. DIVERGES: one that is larger becomes 2^52, from where no
 * counter gets to a number that is not exact.
 */
export function counter(text: string, error?: ErrorReply): number {
  return Math.min(integer(text, error), 2 ** 52);
}

/** A double other than NaN. */
export function double(text: string, error: ErrorReply = NOT_FLOAT): number {
  const value = parseDouble(text);
  if (value === null) throw error;
  return value;
}

/** The argument of an option. */
export function argument(args: readonly string[], at: number): string {
  const value = args[at];
  if (value === undefined) throw SYNTAX;
  return value;
}

const INT32_RANGE = new ErrorReply(
  'ERR value is out of range, value must between -2147483648 and 2147483647',
);

/** A 32-bit integer. `rangeError` is thrown for a larger one. */
export function int32(
  text: string,
  error: ErrorReply = NOT_INTEGER,
  rangeError?: ErrorReply,
): number {
  const value = integer(text, error);
  if (value < -(2 ** 31) || value >= 2 ** 31) throw rangeError ?? INT32_RANGE;
  return value;
}

const TIMEOUT_NOT_FLOAT = new ErrorReply('ERR timeout is not a float or out of range');
const TIMEOUT_TOO_LONG = new ErrorReply('ERR timeout is out of range');
const TIMEOUT_NOT_INTEGER = new ErrorReply('ERR timeout is not an integer or out of range');
const TIMEOUT_NEGATIVE = new ErrorReply('ERR timeout is negative');

/** A timeout in seconds, maybe with a fraction, as ms. */
export function seconds(text: string): number {
  const timeout = Math.ceil(double(text, TIMEOUT_NOT_FLOAT) * 1000);
  if (timeout < 0) throw TIMEOUT_NEGATIVE;
  if (timeout >= 2 ** 63) throw TIMEOUT_TOO_LONG;
  return timeout;
}

/** A timeout in ms. */
export function milliseconds(text: string): number {
  const timeout = integer(text, TIMEOUT_NOT_INTEGER);
  if (timeout < 0) throw TIMEOUT_NEGATIVE;
  return timeout;
}

/** The number of a database, or what SELECT replies to anything else. */
export function databaseIndex(text: string): number | ErrorReply {
  const value = parseInt64(text);
  if (value === null) return NOT_INTEGER;
  if (value < -(2 ** 31) || value >= 2 ** 31) return INT32_RANGE;
  return value >= 0 && value < DATABASE_COUNT ? Number(value) : DATABASE_OUT_OF_RANGE;
}

export function database(context: CommandContext, text: string): Database {
  const index = databaseIndex(text);
  if (index instanceof ErrorReply) throw index;
  const found = context.keyspace.database(index);
  if (found.takesImport) throw TAKES_IMPORT;
  return found;
}
