// Error texts that several commands share, letter for letter as Redis 7.2 sends them.

import { ErrorReply } from '../resp/reply.js';

/**
 * Helios has stopped or refused a command for its work or its memory. The script or transaction
 * that ends with such a reply is rolled back (machine/atomic-writes.ts).
 */
export class StopReply extends ErrorReply {}

/** Refuses a write to imported or exported data. A script or transaction that gets one is rolled back. */
export class ImportingReply extends ErrorReply {}

export const WRONG_TYPE = new ErrorReply(
  'WRONGTYPE Operation against a key holding the wrong kind of value',
);
export const SYNTAX = new ErrorReply('ERR syntax error');
export const NOT_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
export const NOT_POSITIVE = new ErrorReply('ERR value is out of range, must be positive');
export const NOT_FLOAT = new ErrorReply('ERR value is not a valid float');
export const NOT_FLOAT_RANGE = new ErrorReply('ERR min or max is not a float');
export const OVERFLOW = new ErrorReply('ERR increment or decrement would overflow');
export const NAN_OR_INFINITY = new ErrorReply('ERR increment would produce NaN or Infinity');
export const NO_SUCH_KEY = new ErrorReply('ERR no such key');
export const INDEX_OUT_OF_RANGE = new ErrorReply('ERR index out of range');
export const STRING_TOO_LONG = new ErrorReply(
  'ERR string exceeds maximum allowed size (proto-max-bulk-len)',
);
export const NO_NUMKEYS = new ErrorReply('ERR numkeys should be greater than 0');
export const TOO_MANY_KEYS = new ErrorReply(
  "ERR Number of keys can't be greater than number of args",
);
export const NEGATIVE_LIMIT = new ErrorReply("ERR LIMIT can't be negative");
export const NOT_BUSY = new ErrorReply('NOTBUSY No scripts in execution right now.');
export const NOT_IN_MULTI = new ErrorReply('ERR Command not allowed inside a transaction');
export const DATABASE_OUT_OF_RANGE = new ErrorReply('ERR DB index is out of range');
export const NOT_FROM_SCRIPTS = new ErrorReply('ERR This Redis command is not allowed from script');
export const SAME_OBJECT = new ErrorReply('ERR source and destination objects are the same');

export const IMPORT_IN_PROGRESS = new ImportingReply(
  'READONLY this database takes over the data of another server: see helios-cli import',
);
export const KEY_IS_IMPORTED = new ImportingReply(
  'READONLY keys with this prefix are being imported from another server: see helios-cli import',
);
export const KEY_IS_EXPORTED = new ImportingReply(
  'READONLY these keys are exported to another server: see helios-cli doctor',
);
export const OUT_OF_MEMORY = new StopReply(
  "OOM command not allowed when used memory > 'maxmemory'.",
);

/** What EXEC answers when `error` keeps the whole transaction from running. */
export function execAbort(error: ErrorReply): ErrorReply {
  const text = error.text.replace(/^ERR /, '');
  return new StopReply(`EXECABORT Transaction discarded because of: ${text}`);
}

/** Up to the first NUL, as C reads it. */
export function cText(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}

export function oneLine(text: string): string {
  return text.replace(/[\r\n]/g, ' ');
}

/** Makes client text safe for an error reply. */
export function printable(text: string): string {
  return oneLine(cText(text));
}

export function wrongArity(name: string): ErrorReply {
  return new ErrorReply(`ERR wrong number of arguments for '${name}' command`);
}

export function invalidExpire(name: string): ErrorReply {
  return new ErrorReply(`ERR invalid expire time in '${name}' command`);
}
