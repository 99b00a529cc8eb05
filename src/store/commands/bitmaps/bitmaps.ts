// Commands that treat a string as an array of bits. Bit 0 is the most significant bit of the first
// byte. Integers of several bits are in bitfield.ts.

import { BITCOUNT_START_LEVEL } from '../../../base/feature-levels.js';
import { RawString } from '../../keyspace/raw-string.js';
import { countBytes } from '../../keyspace/work.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { integer } from '../arguments.js';
import { type ByteSource, byteOf, combineAll, combineInto } from '../byte-kernels.js';
import { store } from '../collection-arguments.js';
import { SYNTAX } from '../errors.js';
import { key, keysFrom } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import {
  bytesOf,
  editRaw,
  editString,
  lengthOf,
  readStoredString,
  type StoredString,
  textOf,
} from '../typed-lookup.js';
import { admitResult, admitWorkingBytes } from '../working-memory.js';
import { bitfieldCommands } from './bitfield.js';
import { bitOffset, countBits, findBit } from './bits.js';

/** A RawString of this length has a buffer of its own, instead of a part of its key's record. */
const REUSED_BYTES_MIN = 32 * 1024;

const BIT_NOT_INTEGER = new ErrorReply('ERR bit is not an integer or out of range');
const BIT_NOT_BINARY = new ErrorReply('ERR The bit argument must be 1 or 0.');
const BITOP_NOT_NEEDS_ONE_KEY = new ErrorReply(
  'ERR BITOP NOT must be called with a single source key.',
);

function byteAt(value: StoredString, at: number): number {
  if (value instanceof RawString) return value.byteAt(at);
  return byteOf(Buffer.isBuffer(value) ? value : textOf(value), at);
}

function getbit(context: CommandContext, args: Args): Reply {
  const offset = bitOffset(args[2]!);
  const value = readStoredString(context, args[1]!);
  if (value === undefined) return 0;
  return (byteAt(value, Math.floor(offset / 8)) >> (7 - (offset % 8))) & 1;
}

function setbit(context: CommandContext, args: Args): Reply {
  const offset = bitOffset(args[2]!);
  const bit = integer(args[3]!, BIT_NOT_INTEGER);
  if (bit !== 0 && bit !== 1) throw BIT_NOT_INTEGER;
  const value = editString(context, args[1]!);
  const at = Math.floor(offset / 8);
  const shift = 7 - (offset % 8);
  const byte = value === undefined ? 0 : byteAt(value, at);
  const old = (byte >> shift) & 1;
  const grows = value === undefined || at >= lengthOf(value);
  if (grows) context.memory.checkAllocation(at - lengthOf(value ?? ''));
  if (grows || old !== bit) {
    const raw = editRaw(context, value);
    raw.setByte(at, (byte & ~(1 << shift)) | (bit << shift));
    context.db.update(args[1]!, raw, 'setbit');
  }
  return old;
}

/** True if the range unit is BIT. The default unit is BYTE. */
function isBitRange(word: string | undefined): boolean {
  if (word === undefined) return false;
  const unit = word.toLowerCase();
  if (unit !== 'bit' && unit !== 'byte') throw SYNTAX;
  return unit === 'bit';
}

/** Resolves a negative position, which counts from the end. */
function resolveIndex(position: number, length: number): number {
  return position < 0 ? Math.max(0, length + position) : position;
}

function bitcount(context: CommandContext, args: Args): Reply {
  const onlyStart =
    args.length === 3 && context.level >= BITCOUNT_START_LEVEL ? integer(args[2]!) : null;
  const value = readStoredString(context, args[1]!);
  if (value === undefined) return 0;
  const bytes = bytesOf(value);
  if (args.length === 2) return countBits(bytes, 0, 8 * bytes.length - 1);
  if (args.length > 5 || (args.length === 3 && onlyStart === null)) throw SYNTAX;
  const start = onlyStart ?? integer(args[2]!);
  const end = onlyStart === null ? integer(args[3]!) : -1;
  if (start < 0 && end < 0 && start > end) return 0;
  const scale = isBitRange(args[4]) ? 1 : 8;
  const length = (8 / scale) * bytes.length;
  const last = Math.min(resolveIndex(end, length), length - 1);
  return countBits(bytes, scale * resolveIndex(start, length), scale * last + scale - 1);
}

function bitpos(context: CommandContext, args: Args): Reply {
  const bit = integer(args[2]!);
  if (bit !== 0 && bit !== 1) throw BIT_NOT_BINARY;
  const value = readStoredString(context, args[1]!);
  if (value === undefined) return bit === 1 ? -1 : 0;
  const bytes = bytesOf(value);
  if (args.length > 6) throw SYNTAX;
  const start = args.length > 3 ? integer(args[3]!) : 0;
  const scale = isBitRange(args[5]) ? 1 : 8;
  const length = (8 / scale) * bytes.length;
  const end = args.length > 4 ? integer(args[4]!) : length - 1;
  const first = resolveIndex(start, length);
  const last = Math.min(resolveIndex(end, length), length - 1);
  if (first > last) return -1;
  const found = findBit(bytes, bit, scale * first, scale * last + scale - 1);
  countBytes((found < 0 ? scale * (last - first) : found - scale * first) / 8);
  // If no end was given, the string counts as padded with zeros.
  if (found < 0 && bit === 0 && args.length < 5) return 8 * bytes.length;
  return found;
}

function bitop(context: CommandContext, args: Args): Reply {
  const name = args[1]!.toLowerCase();
  if (name !== 'and' && name !== 'or' && name !== 'xor' && name !== 'not') throw SYNTAX;
  if (name === 'not' && args.length !== 4) throw BITOP_NOT_NEEDS_ONE_KEY;
  const sources: ByteSource[] = [];
  for (let i = 3; i < args.length; i++) {
    sources.push(bytesOf(readStoredString(context, args[i]!) ?? ''));
  }
  const length = sources.reduce((longest, source) => Math.max(longest, source.length), 0);
  admitResult(context, args[2]!, length);
  admitWorkingBytes(context, length);
  countBytes(length * sources.length);
  const result = resultBuffer(context, args, length);
  if (name === 'not') combineInto(result.fill(0xff), sources[0]!, 'xor');
  else combineAll(result, sources, name);
  return store(context, args[2]!, new RawString(result), 'set');
}

/** Reuses the destination's memory if possible, because a new buffer costs more than filling it. */
function resultBuffer({ db, now }: CommandContext, args: Args, length: number): Buffer {
  const key = args[2]!;
  const old = length < REUSED_BYTES_MIN || args.includes(key, 3) ? undefined : db.peek(key, now);
  if (!(old instanceof RawString) || old.length !== length) return Buffer.allocUnsafeSlow(length);
  // A running snapshot saves the old bytes now.
  db.lookupWrite(key, now);
  return old.edit();
}

const row = rowsOf('bitmap');

const bitCommands: readonly Command[] = [
  row('setbit', 4, ['write', 'denyoom'], setbit, {
    keys: [key(1, 'RW access update')],
    docs: ['2.2.0', 'O(1)', 'Sets or clears a bit and returns its previous value.'],
  }),
  row('getbit', 3, ['readonly', 'fast'], getbit, {
    keys: [key(1, 'RO access')],
    docs: ['2.2.0', 'O(1)', 'Returns a bit.'],
  }),
  row('bitcount', -2, ['readonly'], bitcount, {
    keys: [key(1, 'RO access')],
    docs: ['2.6.0', 'O(N) for N bytes', 'Counts the bits that are set.'],
  }),
  row('bitpos', -3, ['readonly'], bitpos, {
    keys: [key(1, 'RO access')],
    docs: ['2.8.7', 'O(N) for N bytes', 'Finds the first bit that is set, or clear.'],
  }),
  row('bitop', -4, ['write', 'denyoom'], bitop, {
    keys: [key(2, 'OW update'), keysFrom(3, 'RO access')],
    docs: ['2.6.0', 'O(N) for N bytes', 'Combines strings bit by bit and stores the result.'],
  }),
];

export const bitmapCommands: readonly Command[] = [...bitCommands, ...bitfieldCommands];
