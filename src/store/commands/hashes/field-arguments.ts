// Parses `FIELDS numfields field [field ...]` and the other options of the hash field expiry
// commands. As in Redis 8, FIELDS may come before or after the options.

import { ErrorReply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import type { ClientTimes } from '../client-times.js';
import { printable } from '../errors.js';
import type { Args } from '../spec.js';

const NO_FIELDS = new ErrorReply(
  'ERR Mandatory argument FIELDS is missing or not at the right position',
);
const NOT_POSITIVE_COUNT = new ErrorReply('ERR Number of fields must be a positive integer');
const COUNT_MISMATCH = new ErrorReply(
  'ERR The `numfields` parameter must match the number of arguments',
);
const FIELDS_REPEATED = new ErrorReply('ERR FIELDS keyword specified multiple times');
const TOO_FEW_ARGUMENTS = new ErrorReply('ERR wrong number of arguments');

/** Parses a FIELDS clause that starts at args[2] and ends the command. */
export function parseFieldsClause(args: Args): readonly string[] {
  if (args[2]!.toUpperCase() !== 'FIELDS') throw NO_FIELDS;
  const count = integer(args[3]!, NOT_POSITIVE_COUNT);
  if (count < 1) throw NOT_POSITIVE_COUNT;
  if (count !== args.length - 4) throw COUNT_MISMATCH;
  return args.slice(4);
}

export interface FieldSyntax {
  /** Arguments for each field: 2 if its value follows. */
  readonly step: 1 | 2;
  /** The error for an invalid numfields. */
  readonly badCount: ErrorReply;
  /** Parses the option at args[at]. Returns its argument count, or -1 if it is unknown. */
  readonly option: (word: string, at: number) => number;
}

/** Parses the options from args[from] on, and returns the FIELDS list, including any values. */
export function fieldsAmongOptions(
  args: Args,
  from: number,
  { step, badCount, option }: FieldSyntax,
): readonly string[] {
  let fields: readonly string[] | null = null;
  for (let at = from; at < args.length; at++) {
    const word = args[at]!.toUpperCase();
    if (word === 'FIELDS') {
      if (fields !== null) throw FIELDS_REPEATED;
      if (at + 1 >= args.length) throw TOO_FEW_ARGUMENTS;
      const count = integer(args[at + 1]!, badCount);
      if (count < 1 || count >= 2 ** 31) throw badCount;
      const end = at + 2 + count * step;
      if (end > args.length) throw TOO_FEW_ARGUMENTS;
      fields = args.slice(at + 2, end);
      at = end - 1;
      continue;
    }
    const taken = option(word, at);
    if (taken < 0) throw new ErrorReply(`ERR unknown argument: ${printable(args[at]!)}`);
    at += taken;
  }
  if (fields === null) throw new ErrorReply('ERR missing FIELDS argument');
  return fields;
}

/** Finds EXAT and PXAT timestamps. Skips the field list, since a field may be named `exat`. */
export function timesAmongOptions(from: number, step: 1 | 2): ClientTimes {
  return (args) => {
    const places: [number, 1 | 1000][] = [];
    for (let at = from; at < args.length; at++) {
      const word = args[at]!.toLowerCase();
      if (word === 'fields') at += 1 + step * (Number.parseInt(args[at + 1] ?? '', 10) || 0);
      else if (word === 'exat' || word === 'pxat') places.push([++at, word === 'exat' ? 1000 : 1]);
    }
    return places;
  };
}
