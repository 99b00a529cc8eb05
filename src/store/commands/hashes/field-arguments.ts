// `FIELDS numfields field [field ...]` in the commands of hash fields that expire, and the options
// around it. Error texts are those of Redis 8, which takes FIELDS before and after options.

import { ErrorReply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import type { ClientTimes } from '../client-times.js';
import { printable } from '../errors.js';

type Args = readonly string[];

const NO_FIELDS = new ErrorReply(
  'ERR Mandatory argument FIELDS is missing or not at the right position',
);
const NOT_POSITIVE_COUNT = new ErrorReply('ERR Number of fields must be a positive integer');
const OTHER_COUNT = new ErrorReply(
  'ERR The `numfields` parameter must match the number of arguments',
);
const REPEATED = new ErrorReply('ERR FIELDS keyword specified multiple times');
const TOO_FEW = new ErrorReply('ERR wrong number of arguments');

/** The fields when FIELDS is args[2] and nothing follows them. */
export function onlyFields(args: Args): readonly string[] {
  if (args[2]!.toUpperCase() !== 'FIELDS') throw NO_FIELDS;
  const count = integer(args[3]!, NOT_POSITIVE_COUNT);
  if (count < 1) throw NOT_POSITIVE_COUNT;
  if (count !== args.length - 4) throw OTHER_COUNT;
  return args.slice(4);
}

export interface FieldSyntax {
  /** Arguments for each field: 2 if its value follows. */
  readonly step: 1 | 2;
  /** What is thrown if the number of fields is none. */
  readonly badCount: ErrorReply;
  /**
   * Takes an option, whose argument is args[at + 1]; returns how many arguments it has, -1 if
   * unknown.
   */
  readonly option: (word: string, at: number) => number;
}

/** The fields, with their values if these follow, among options from args[from] on. */
export function fieldsAmongOptions(
  args: Args,
  from: number,
  { step, badCount, option }: FieldSyntax,
): readonly string[] {
  let fields: readonly string[] | null = null;
  for (let at = from; at < args.length; at++) {
    const word = args[at]!.toUpperCase();
    if (word === 'FIELDS') {
      if (fields !== null) throw REPEATED;
      if (at + 1 >= args.length) throw TOO_FEW;
      const count = integer(args[at + 1]!, badCount);
      if (count < 1 || count >= 2 ** 31) throw badCount;
      const end = at + 2 + count * step;
      if (end > args.length) throw TOO_FEW;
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

/** The Unix times among these options; a field may be called `exat` too. */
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
