// OBJECT and MEMORY USAGE. The names of encodings are those that Redis shows for the same data.

import { parseInt64 } from '../../../base/text/numbers.js';
import type { AccessReading } from '../../keyspace/keyspace.js';
import { keyBytes } from '../../keyspace/memory.js';
import { isString, type Value } from '../../keyspace/value.js';
import { countCopy } from '../../keyspace/work.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { argument, integer } from '../arguments.js';
import { NOT_FROM_SCRIPTS, SYNTAX } from '../errors.js';
import { key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import { lengthOf } from '../typed-lookup.js';

const EMBSTR_BYTES_MAX = 44;
/** What Redis returns for small integers, whose objects it shares. */
const SHARED_REFCOUNT = 2147483647;
const SHARED_INTEGERS = 10_000;

const POLICY_SWITCH_NOTE =
  'Please note that when switching between policies at runtime LRU and LFU data will take ' +
  'some time to adjust.';
const LFU_SELECTED = new ErrorReply(
  `ERR An LFU maxmemory policy is selected, idle time not tracked. ${POLICY_SWITCH_NOTE}`,
);
const LFU_NOT_SELECTED = new ErrorReply(
  `ERR An LFU maxmemory policy is not selected, access frequency not tracked. ${POLICY_SWITCH_NOTE}`,
);

function textEncoding(text: string): string {
  if (text.length <= 20 && parseInt64(text) !== null) return 'int';
  return text.length <= EMBSTR_BYTES_MAX ? 'embstr' : 'raw';
}

/**
 * An edited string is `raw` until it is loaded from a snapshot, so members may differ. In a script,
 * whose writes may depend on it, the encoding follows from the content alone.
 */
export function encodingOf(value: Value, inScript: boolean): string {
  if (typeof value === 'number') return 'int';
  if (typeof value === 'string') return textEncoding(value);
  if (value.type === 'string') {
    return inScript && value.length <= EMBSTR_BYTES_MAX ? textEncoding(value.toString()) : 'raw';
  }
  return value.encoding;
}

function objectEncoding(context: CommandContext, args: Args): Reply {
  const value = context.db.peek(args[2]!, context.now);
  return value === undefined ? null : encodingOf(value, context.inScript);
}

function refcount(context: CommandContext, args: Args): Reply {
  const value = context.db.peek(args[2]!, context.now);
  if (value === undefined) return null;
  if (encodingOf(value, context.inScript) !== 'int') return 1;
  const number = Number(value);
  return number >= 0 && number < SHARED_INTEGERS ? SHARED_REFCOUNT : 1;
}

/** Refused in scripts, because access statistics differ between members. */
function accessStatistics(context: CommandContext, key: string): AccessReading | null {
  if (context.inScript) throw NOT_FROM_SCRIPTS;
  if (!context.db.has(key, context.now)) return null;
  const { table } = context.db;
  return context.keyspace.readAccess(table.accessAt(table.find(key)));
}

function idletime(context: CommandContext, args: Args): Reply {
  const access = accessStatistics(context, args[2]!);
  if (access === null) return null;
  if (access.kind === 'frequency') throw LFU_SELECTED;
  return access.seconds;
}

function objectFreq(context: CommandContext, args: Args): Reply {
  const access = accessStatistics(context, args[2]!);
  if (access === null) return null;
  if (access.kind !== 'frequency') throw LFU_NOT_SELECTED;
  return access.count;
}

function memoryUsageCommand(context: CommandContext, args: Args): Reply {
  for (let i = 3; i < args.length; i++) {
    if (args[i]!.toLowerCase() !== 'samples') throw SYNTAX;
    if (integer(argument(args, ++i)) < 0) throw SYNTAX;
  }
  const value = context.db.peek(args[2]!, context.now);
  return value === undefined ? null : keyBytes(args[2]!) + memoryUsage(context, value);
}

/** In a script, a string's size depends only on its content, so that all members agree. */
function memoryUsage({ inScript, keyspace }: CommandContext, value: Value): number {
  if (!(inScript && isString(value))) return keyspace.bytesOf(value);
  countCopy(lengthOf(value));
  return lengthOf(value);
}

const row = rowsOf('generic');

export const objectCommands: readonly Command[] = [
  row('object|encoding', 3, ['readonly'], objectEncoding, {
    keys: [key(2, 'RO')],
    tips: ['nondeterministic_output'],
    docs: ['2.2.3', 'O(1)', 'Returns the encoding of a value.'],
    differs:
      'An intset becomes a listpack even if an integer is longer than `set-max-listpack-value`.',
  }),
  row('object|freq', 3, ['readonly'], objectFreq, {
    keys: [key(2, 'RO')],
    tips: ['nondeterministic_output'],
    differs: 'Not allowed in scripts, because access statistics differ between members.',
    docs: ['4.0.0', 'O(1)', 'Returns how often a key is used, on a logarithmic scale.'],
  }),
  row('object|idletime', 3, ['readonly'], idletime, {
    keys: [key(2, 'RO')],
    tips: ['nondeterministic_output'],
    differs: 'Not allowed in scripts, because access statistics differ between members.',
    docs: ['2.2.3', 'O(1)', 'Returns the seconds since a key was used.'],
  }),
  row('object|refcount', 3, ['readonly'], refcount, {
    keys: [key(2, 'RO')],
    tips: ['nondeterministic_output'],
    docs: ['2.2.3', 'O(1)', 'Returns the number of references to a value.'],
  }),
  rowsOf('server')('memory|usage', -3, ['readonly'], memoryUsageCommand, {
    keys: [key(2, 'RO')],
    docs: ['4.0.0', 'O(1)', 'Estimates the memory of a key and its value in bytes.'],
  }),
];
