// Takes many elements out of a collection at once: as a reply that copies the stored bytes, or as
// strings, whose memory is limited.

import { COMPACT_SIZES_LEVEL } from '../../base/feature-levels.js';
import { newSpan } from '../keyspace/cell.js';
import { Listpack } from '../keyspace/listpack.js';
import { NAME, VALUE } from '../keyspace/row-block.js';
import type { PackableValue } from '../keyspace/value.js';
import { type AggregateType, TextsReply } from '../resp/reply.js';
import { REPEATS_MAX } from './collection-arguments.js';
import type { CommandContext } from './spec.js';

/** For fewer elements, or longer ones, strings are as fast. */
const COPIED_ELEMENTS_MIN = 17;
const COPIED_ROW_BYTES_MAX = 512;
/** Up to this many repeated elements take little memory even as separate strings. */
export const UNSHARED_READS_MAX = 1024;

const cellSpan = newSpan();

/**
 * Call before reading `count` elements at once, and before any change. As strings they can take
 * several times their stored size, which the legacy estimate describes. Throws if they do not fit.
 */
export function admitElements(
  context: CommandContext,
  value: PackableValue | undefined,
  count = Number.POSITIVE_INFINITY,
): void {
  if (value === undefined || count <= 1 || context.level < COMPACT_SIZES_LEVEL) return;
  const size = value.rows?.size ?? 0;
  if (size === 0) return;
  const bytes = (value.bytes + value.legacySurplus) * Math.min(1, count / size);
  context.memory.countElementRead(Math.floor(bytes), context.inScript);
}

/** Like `admitElements`, for one of many strings that a command collects. Returns the string. */
export function admitText(context: CommandContext, text: string): string {
  if (context.level >= COMPACT_SIZES_LEVEL)
    context.memory.countElementRead(text.length, context.inScript);
  return text;
}

/**
 * The rows [start, end) as a reply, with the values of a hash but without scores. Returns null if
 * the caller should reply with strings. In both cases the elements have been admitted.
 */
export function copiedRange(
  context: CommandContext,
  value: PackableValue,
  { start, end }: { readonly start: number; readonly end: number },
  type: AggregateType = 'array',
): TextsReply | null {
  const { rows } = value;
  const count = end - start;
  admitElements(context, value, count);
  if (rows === null || context.inScript || count < COPIED_ELEMENTS_MIN) return null;
  const rowBytes = Math.ceil(rows.textBytes / rows.size);
  if (rowBytes > COPIED_ROW_BYTES_MAX) return null;
  const hasValues = value.type === 'hash';
  const reply = new TextsReply(type, hasValues ? 2 * count : count, count * rowBytes);
  rows.visit(start, end, (block, from, to) => {
    for (let row = from; row < to; row++) {
      reply.addCell(block.cell(row, NAME, cellSpan));
      if (hasValues) reply.addCell(block.cell(row, VALUE, cellSpan));
    }
  });
  return reply;
}

/** Like `copiedRange`, for a whole hash or set. */
export function copiedElements(
  context: CommandContext,
  value: Extract<PackableValue, { type: 'hash' | 'set' }>,
): TextsReply | null {
  const { packed } = value;
  const type = value.type === 'hash' ? 'map' : 'set';
  if (packed === null) return copiedRange(context, value, { start: 0, end: value.size }, type);
  if (!(packed instanceof Listpack) || context.inScript || value.size < COPIED_ELEMENTS_MIN)
    return null;
  const reply = new TextsReply(type, packed.count, packed.length);
  for (let at = packed.first; at < packed.end; at = packed.next(at)) {
    packed.span(at, cellSpan);
    reply.addCell(cellSpan);
  }
  return reply;
}

/**
 * Like `wanted.map(read)`, but reads a repeated element of a table only once. A million copies of
 * one element could fill the heap. Every read of a packed collection counts work, so none is saved.
 */
export function readEach<K, T>(
  value: PackableValue,
  wanted: readonly K[],
  read: (key: K) => T,
): T[] {
  const { rows } = value;
  if (rows === null || wanted.length <= UNSHARED_READS_MAX) return wanted.map(read);
  const known = new Map<K, T>();
  return wanted.map((key) => {
    const element = known.get(key) ?? read(key);
    if (known.size < REPEATS_MAX) known.set(key, element);
    return element;
  });
}
