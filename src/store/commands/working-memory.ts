// Estimates the memory that a command needs while it runs. Each `admit` function throws -OOM if
// that does not fit, so a command calls it before it changes anything. Working memory is released
// after each command; only replies add up over a transaction.
//
// The estimates decide results, so they use only counts and lengths, and changing one needs a
// feature level. `npm run tool -- memory-sweep` checks them against the resident memory of a real
// node.

import {
  COMPACT_SIZES_LEVEL,
  SPARE_MEMORY_LEVEL,
  WORKING_MEMORY_LEVEL,
} from '../../base/feature-levels.js';
import type { PackableValue } from '../keyspace/value.js';
import { MEMORY_MAX } from '../lua/lua-vm.js';
import type { CommandContext } from './spec.js';

/** A reply either copies stored bytes, or consists of strings that are encoded afterwards. */
export type ReplyForm = 'copied' | 'strings';

/**
 * The memory of an item besides its characters: RESP framing, a V8 string, and a Lua string too.
 */
const COPIED_ITEM_BYTES = 12;
const STRING_ITEM_BYTES = 64;
const SCRIPT_ITEM_BYTES = 94;
const LEVEL_7_SCRIPT_ITEM_BYTES = 112;
/** A longer text is usually stored as a string, which a reply shares until it is encoded. */
const LONG_TEXT_BYTES = 16 * 1024;
const SCORE_TEXT_BYTES = 16;

/** False where `apply` must behave as in version 0.6.0 or earlier. */
export function countsWorkingMemory({ level, memory }: CommandContext): boolean {
  return level >= WORKING_MEMORY_LEVEL || memory.isLocal;
}

/** True where `apply` must keep the estimates of version 0.7.0, most of which are higher. */
export function hasLevel7Estimates({ level, memory }: CommandContext): boolean {
  return level < SPARE_MEMORY_LEVEL && !memory.isLocal;
}

/** False where `apply` must behave as in version 0.5.0, which refuses no read for its size. */
export function limitsElements({ level, memory }: CommandContext): boolean {
  return level >= COMPACT_SIZES_LEVEL || memory.isLocal;
}

/** Counts memory that the command needs until it returns. A negative amount releases some. */
export function admitWorkingBytes(context: CommandContext, bytes: number): void {
  if (countsWorkingMemory(context)) context.memory.countWorking(bytes, context.level);
}

/**
 * Counts a part of the reply, which takes `bytes` of memory and at most as many on the wire. Unlike
 * a transaction, a script holds only one reply at a time.
 */
export function admitReplyBytes(context: CommandContext, bytes: number, wireBytes: number): void {
  if (!countsWorkingMemory(context)) return;
  if (context.inScript) context.memory.countWorking(bytes, context.level);
  else context.memory.countReply(bytes, wireBytes, context.level);
}

/** Counts one item of the reply. A single item always fits, so every value can be read. */
export function admitItem(
  context: CommandContext,
  length: number,
  form: ReplyForm = 'strings',
): void {
  // The interpreter needs two more copies, so it could not take such an item anyway.
  if (context.inScript && 2 * length > MEMORY_MAX) admitWorkingBytes(context, 2 * length);
  const bytes = Math.min(itemBytes(context, length, form), context.memory.replyBytesMax);
  admitReplyBytes(context, bytes, Math.min(bytes, COPIED_ITEM_BYTES + length));
}

/**
 * Counts a reply with `count` elements of average size, including the text of their values or
 * scores. `isPaired` says whether those are items of their own.
 */
export function admitElements(
  context: CommandContext,
  value: PackableValue,
  count: number,
  form: ReplyForm = 'strings',
  isPaired = true,
): void {
  if (count <= 1) return;
  if (!countsWorkingMemory(context)) {
    context.legacyAccounting?.admitElements(context, value, count);
    return;
  }
  const size = elementCount(value);
  if (size <= 1) return;
  const hasPairs = value.type === 'hash' || value.type === 'zset';
  const width = hasPairs && (isPaired || hasLevel7Estimates(context)) ? 2 : 1;
  const length = Math.floor(textBytesOf(value) / (width * size));
  const items = width * Math.min(count, size);
  admitReplyBytes(
    context,
    items * itemBytes(context, length, form),
    items * (COPIED_ITEM_BYTES + length),
  );
}

/**
 * For a command that stores `bytes` under a key. Throws if they do not fit under the hard limit.
 */
export function admitResult(context: CommandContext, key: string, bytes: number): void {
  if (context.level < WORKING_MEMORY_LEVEL) return;
  const { table } = context.db;
  const slot = table.find(key);
  context.memory.checkAllocation(bytes - (slot < 0 ? 0 : table.bytesAt(slot)));
}

export function elementCount(value: PackableValue): number {
  return value.type === 'list' ? value.length : value.size;
}

/** The total length of a collection's elements, roughly. */
export function textBytesOf(value: PackableValue): number {
  const { rows } = value;
  if (rows === null) return value.bytes;
  return rows.textBytes + (value.type === 'zset' ? SCORE_TEXT_BYTES * rows.size : 0);
}

export function itemBytes(context: CommandContext, length: number, form: ReplyForm): number {
  if (length > LONG_TEXT_BYTES) return length + (length >>> 1);
  if (context.inScript) {
    return (
      (hasLevel7Estimates(context) ? LEVEL_7_SCRIPT_ITEM_BYTES : SCRIPT_ITEM_BYTES) + 2 * length
    );
  }
  return form === 'copied' ? COPIED_ITEM_BYTES + length : STRING_ITEM_BYTES + 2 * length;
}
