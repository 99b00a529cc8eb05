// BITFIELD: integers of 1 to 64 bits at any bit position of a string. Wide fields and overflows use
// bigints, since a double cannot hold 64 bits. All arguments are checked before any change.

import { toNumberIfSafe } from '../../../base/text/numbers.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { int64 } from '../arguments.js';
import { type ByteSource, byteOf } from '../byte-kernels.js';
import { SYNTAX } from '../errors.js';
import { type KeyUse, key } from '../key-specifications.js';
import { type Args, type Command, type CommandContext, rowsOf } from '../spec.js';
import {
  bytesOf,
  editRaw,
  editString,
  lengthOf,
  readStoredString,
  type StoredString,
} from '../typed-lookup.js';
import { bitOffset } from './bits.js';

type OverflowMode = 'wrap' | 'sat' | 'fail';

const BAD_TYPE = new ErrorReply(
  'ERR Invalid bitfield type. Use something like i16 u8. ' +
    'Note that u64 is not supported but i64 is.',
);
const BAD_OVERFLOW = new ErrorReply('ERR Invalid OVERFLOW type specified');
const ONLY_GET_ALLOWED = new ErrorReply('ERR BITFIELD_RO only supports the GET subcommand');

interface FieldOperation {
  readonly action: 'get' | 'set' | 'incrby';
  readonly signed: boolean;
  readonly bits: number;
  readonly offset: number;
  readonly amount: number | bigint;
  readonly overflow: OverflowMode;
}

/** A field of up to this width spans five bytes at most, and is computed with numbers. */
const NARROW_BITS_MAX = 32;
const POWERS_OF_TWO = Array.from({ length: NARROW_BITS_MAX + 1 }, (_, bits) => 2 ** bits);

/** The largest unsigned value of each width. */
const UNSIGNED_MAX = Array.from({ length: 64 }, (_, bits) => 2n ** BigInt(bits) - 1n);

function parseOperations(args: Args): FieldOperation[] {
  const steps: FieldOperation[] = [];
  let overflow: OverflowMode = 'wrap';
  let at = 2;
  while (at < args.length) {
    const word = args[at]!.toLowerCase();
    if (word === 'overflow' && at + 1 < args.length) {
      overflow = parseOverflow(args[at + 1]!);
      at += 2;
      continue;
    }
    if (word !== 'get' && word !== 'set' && word !== 'incrby') throw SYNTAX;
    const arity = word === 'get' ? 3 : 4;
    if (at + arity > args.length) throw SYNTAX;
    const { signed, bits } = parseType(args[at + 1]!);
    const offset = bitOffset(args[at + 2]!, bits);
    const amount = word === 'get' ? 0 : int64(args[at + 3]!);
    steps.push({ action: word, signed, bits, offset, amount, overflow });
    at += arity;
  }
  return steps;
}

function parseOverflow(text: string): OverflowMode {
  const word = text.toLowerCase();
  if (word !== 'wrap' && word !== 'sat' && word !== 'fail') throw BAD_OVERFLOW;
  return word;
}

type FieldType = Pick<FieldOperation, 'signed' | 'bits'>;

const FIELD_TYPES = new Map<string, FieldType>();
for (let bits = 1; bits <= 64; bits++) {
  FIELD_TYPES.set(`i${bits}`, { signed: true, bits });
  if (bits < 64) FIELD_TYPES.set(`u${bits}`, { signed: false, bits });
}

function parseType(text: string): FieldType {
  // Redis reads a C string here: it ends at a NUL.
  const type = FIELD_TYPES.get(text) ?? FIELD_TYPES.get(text.split('\0', 1)[0]!);
  if (type === undefined) throw BAD_TYPE;
  return type;
}

/** Reads a field; bytes beyond the end are zero. */
function readField(bytes: ByteSource, step: FieldOperation): number | bigint {
  const from = Math.floor(step.offset / 8);
  const to = Math.floor((step.offset + step.bits - 1) / 8);
  const shift = 8 * (to + 1) - step.offset - step.bits;
  if (step.bits <= NARROW_BITS_MAX) {
    let covering = 0;
    for (let i = from; i <= to; i++) covering = 256 * covering + byteOf(bytes, i);
    const unused = 32 - step.bits;
    const aligned = Math.floor(covering / (1 << shift)) << unused;
    return step.signed ? aligned >> unused : aligned >>> unused;
  }
  let value = BigInt(byteOf(bytes, from));
  for (let i = from + 1; i <= to; i++) value = (value << 8n) | BigInt(byteOf(bytes, i));
  if (shift > 0) value >>= BigInt(shift);
  return toNumberIfSafe(
    step.signed ? BigInt.asIntN(step.bits, value) : BigInt.asUintN(step.bits, value),
  );
}

/** Writes a field, which must fit within `bytes`. */
function writeField(
  bytes: Uint8Array,
  { offset, bits }: FieldOperation,
  value: number | bigint,
): void {
  if (bits <= NARROW_BITS_MAX) {
    writeBits(bytes, offset + bits, bits, Number(value));
    return;
  }
  writeBits(bytes, offset + bits, 32, Number(BigInt.asUintN(32, BigInt(value))));
  writeBits(bytes, offset + bits - 32, bits - 32, Number(BigInt(value) >> 32n));
}

/** Writes the lowest `count` of a word's 32 bits, so that they end before the position `end`. */
function writeBits(bytes: Uint8Array, end: number, count: number, word: number): void {
  for (let done = 0; done < count;) {
    const position = end - 1 - done;
    const shift = 7 - (position % 8);
    const width = Math.min(8 - shift, count - done);
    const mask = ((1 << width) - 1) << shift;
    const at = Math.floor(position / 8);
    bytes[at] = (bytes[at]! & ~mask) | (((word >>> done) << shift) & mask);
    done += width;
  }
}

/** The field's value after SET or INCRBY; null if it must keep the old one. */
function nextValue(step: FieldOperation, old: number | bigint): number | bigint | null {
  const { amount, bits, signed } = step;
  const base = step.action === 'set' ? 0 : old;
  if (bits <= NARROW_BITS_MAX && typeof base === 'number' && typeof amount === 'number') {
    const sum = base + amount;
    const bound = POWERS_OF_TWO[signed ? bits - 1 : bits]!;
    if (sum < bound && sum >= (signed ? -bound : 0)) return sum;
  }
  const next = applyOverflow(step, BigInt(base) + BigInt(amount));
  return next === null ? null : toNumberIfSafe(next);
}

/**
 * Applies the OVERFLOW mode. Returns null if the field must keep its value. As in Redis, SET on an
 * unsigned field reads a negative value as a uint64.
 */
function applyOverflow(step: FieldOperation, value: bigint): bigint | null {
  const max = UNSIGNED_MAX[step.signed ? step.bits - 1 : step.bits]!;
  const min = step.signed ? ~max : 0n;
  const exact = !step.signed && step.action === 'set' ? BigInt.asUintN(64, value) : value;
  if (exact >= min && exact <= max) return exact;
  if (step.overflow === 'fail') return null;
  if (step.overflow === 'sat') return exact > max || underflowsFar(step, exact, max) ? max : min;
  return step.signed ? BigInt.asIntN(step.bits, exact) : BigInt.asUintN(step.bits, exact);
}

/** In Redis, max - value overflows int64 for a very low SET, which saturates to the maximum. */
function underflowsFar(step: FieldOperation, value: bigint, max: bigint): boolean {
  return (
    step.action === 'set' && step.signed && step.bits < 64 && BigInt.asIntN(64, max - value) < 0n
  );
}

function runRead(value: StoredString | undefined, steps: readonly FieldOperation[]): Reply {
  const bytes = bytesOf(value ?? '');
  return steps.map((step) => readField(bytes, step));
}

function runWrite(context: CommandContext, key: string, steps: readonly FieldOperation[]): Reply {
  const value = editString(context, key);
  let end = 0;
  for (const step of steps) {
    if (step.action !== 'get') end = Math.max(end, step.offset + step.bits);
  }
  context.memory.checkAllocation(Math.ceil(end / 8) - lengthOf(value ?? ''));
  const raw = editRaw(context, value);
  const grew = raw.growTo(Math.ceil(end / 8));
  const bytes = raw.view();
  let changed = value === undefined || grew;
  const replies: Reply[] = [];
  for (const step of steps) {
    const old = readField(bytes, step);
    if (step.action === 'get') {
      replies.push(old);
      continue;
    }
    const next = nextValue(step, old);
    if (next !== null && next !== old) {
      const { offset, bits } = step;
      writeField(raw.edit(Math.floor(offset / 8), Math.ceil((offset + bits) / 8)), step, next);
      changed = true;
    }
    replies.push(next !== null && step.action === 'set' ? old : next);
  }
  if (changed) context.db.update(key, raw, 'setbit');
  return replies;
}

function bitfield(context: CommandContext, args: Args): Reply {
  const steps = parseOperations(args);
  if (steps.some((step) => step.action !== 'get')) return runWrite(context, args[1]!, steps);
  return runRead(readStoredString(context, args[1]!), steps);
}

function bitfieldRo(context: CommandContext, args: Args): Reply {
  const steps = parseOperations(args);
  if (steps.some((step) => step.action !== 'get')) throw ONLY_GET_ALLOWED;
  return runRead(readStoredString(context, args[1]!), steps);
}

/** With GET only, the key is not changed; OVERFLOW alone changes nothing. */
function bitfieldKeyUse(args: Args): KeyUse {
  for (let i = 2; i < args.length;) {
    const word = args[i]!.toLowerCase();
    const length = word === 'get' ? 3 : word === 'overflow' ? 2 : 0;
    if (length === 0 || i + length > args.length) return 'RW access update';
    i += length;
  }
  return 'RO access';
}

const row = rowsOf('bitmap');

export const bitfieldCommands: readonly Command[] = [
  row('bitfield', -2, ['write', 'denyoom'], bitfield, {
    keys: [key(1, 'RW access update variable_flags', bitfieldKeyUse)],
    docs: ['3.2.0', 'O(1) for each field', 'Reads and changes integers of any width in a string.'],
  }),
  row('bitfield_ro', -2, ['readonly', 'fast'], bitfieldRo, {
    keys: [key(1, 'RO access')],
    docs: ['6.0.0', 'O(1) for each field', 'Reads integers of any width in a string.'],
  }),
];
