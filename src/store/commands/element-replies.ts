// Takes many elements out of a collection at once: as a reply that copies the stored bytes, or as
// strings, whose memory is limited.

import { COMPACT_SIZES_LEVEL } from '../../base/feature-levels.js';
import { DOUBLE_BYTES_MAX, putDouble } from '../../base/numbers.js';
import { newSpan } from '../keyspace/cell.js';
import { Listpack } from '../keyspace/listpack.js';
import { NAME, type RowBlock, VALUE } from '../keyspace/row-block.js';
import type { RowStore, RowVisitor } from '../keyspace/row-store.js';
import type { PackableValue } from '../keyspace/value.js';
import { type AggregateType, EncodedList } from '../resp/reply.js';
import { REPEATS_MAX } from './collection-arguments.js';
import type { CommandContext } from './spec.js';

/** For fewer elements, strings are as fast. */
const COPIED_ELEMENTS_MIN = 4;
const SCRIPT_COPIED_ELEMENTS_MIN = 16;
/** A script needs a second copy of the reply, so it reads larger collections as strings. */
const SCRIPT_COPIED_BYTES_MAX = 8 * 2 ** 20;
/** Up to this many repeated elements take little memory even as separate strings. */
export const UNSHARED_READS_MAX = 1024;

const cellSpan = newSpan();
const scoreBytes = Buffer.allocUnsafeSlow(DOUBLE_BYTES_MAX);

/** What a reply shows of each row. */
export interface RowSelection {
  readonly type: AggregateType;
  readonly names: boolean;
  /** The values of a hash, or the scores of a sorted set. */
  readonly values: boolean;
}

export const SELECTIONS = {
  names: { type: 'array', names: true, values: false },
  values: { type: 'array', names: false, values: true },
  pairs: { type: 'array', names: true, values: true },
  map: { type: 'map', names: true, values: true },
  set: { type: 'set', names: true, values: false },
  scores: { type: 'scores', names: true, values: true },
} as const satisfies Record<string, RowSelection>;

/** The rows [start, end). */
interface CopiedRows {
  readonly start: number;
  readonly end: number;
}

/**
 * Call before reading `count` elements at once, and before any change. As strings they can take
 * several times their stored size, which the legacy estimate describes. Throws if they do not fit.
 */
export function admitElements(
  context: CommandContext,
  value: PackableValue | undefined,
  count = Number.POSITIVE_INFINITY,
): void {
  if (value === undefined || count <= 1 || !limitsElements(context)) return;
  const size = value.rows?.size ?? 0;
  if (size === 0) return;
  const bytes = (value.bytes + value.legacySurplus) * Math.min(1, count / size);
  context.memory.countElementRead(Math.floor(bytes), context.inScript);
}

/** Like `admitElements`, for other memory that a command collects. */
export function admitBytes(context: CommandContext, bytes: number): void {
  if (limitsElements(context)) context.memory.countElementRead(bytes, context.inScript);
}

/** False where `apply` must behave as in version 0.5.0, which refuses no read for its size. */
export function limitsElements({ level, memory }: CommandContext): boolean {
  return level >= COMPACT_SIZES_LEVEL || memory.isLocal;
}

/**
 * A range of rows as a reply. Returns null if the caller should reply with strings. In both cases
 * the elements have been admitted.
 */
export function copiedRange(
  context: CommandContext,
  value: PackableValue,
  range: CopiedRows,
  selection: RowSelection = SELECTIONS.names,
  isReverse = false,
): EncodedList | null {
  const count = range.end - range.start;
  admitElements(context, value, count);
  if (!isWorthCopying(context, value, count)) return null;
  const { packed } = value;
  if (packed === null) return copyRows(value.rows!, range, selection, isReverse);
  if (!(packed instanceof Listpack)) return null;
  const width = value.type === 'hash' || value.type === 'zset' ? 2 : 1;
  return copyPacked(packed, width, range, selection, isReverse);
}

/** Like `copiedRange`, for a whole hash or set. */
export function copiedElements(
  context: CommandContext,
  value: Extract<PackableValue, { type: 'hash' | 'set' }>,
  selection: RowSelection = value.type === 'hash' ? SELECTIONS.map : SELECTIONS.set,
): EncodedList | null {
  return copiedRange(context, value, { start: 0, end: value.size }, selection);
}

function isWorthCopying(
  { inScript }: CommandContext,
  value: PackableValue,
  count: number,
): boolean {
  if (!inScript) return count >= COPIED_ELEMENTS_MIN;
  return count >= SCRIPT_COPIED_ELEMENTS_MIN && value.bytes <= SCRIPT_COPIED_BYTES_MAX;
}

function copyRows(
  rows: RowStore,
  { start, end }: CopiedRows,
  selection: RowSelection,
  isReverse: boolean,
): EncodedList {
  const reply = new EncodedList(selection.type);
  const parts: Parameters<RowVisitor>[] = [];
  rows.visit(start, end, (block, from, to) => parts.push([block, from, to]));
  if (isReverse) parts.reverse();
  for (const [block, from, to] of parts) {
    if (isReverse) copyBlock(reply, block, to - 1, from - 1, selection);
    else copyBlock(reply, block, from, to, selection);
  }
  return reply;
}

/** Adds the rows from `first` up or down to `end`, which is excluded. */
function copyBlock(
  reply: EncodedList,
  block: RowBlock,
  first: number,
  end: number,
  { type, names, values }: RowSelection,
): void {
  const step = first < end ? 1 : -1;
  const hasScores = type === 'scores';
  for (let row = first; row !== end; row += step) {
    if (names) reply.addCell(block.cell(row, NAME, cellSpan));
    if (hasScores)
      reply.addElement().writeBulkBytes(scoreBytes, 0, putDouble(scoreBytes, block.number(row)));
    else if (values) reply.addCell(block.cell(row, VALUE, cellSpan));
  }
}

/** A listpack has `width` entries per row, and stores scores as the text that replies need. */
function copyPacked(
  pack: Listpack,
  width: 1 | 2,
  { start, end }: CopiedRows,
  { type, names, values }: RowSelection,
  isReverse: boolean,
): EncodedList {
  const reply = new EncodedList(type);
  // `seek` counts work, which is the same in both directions.
  let at = pack.seek(width * start);
  if (isReverse) at = pack.skip(at, width * (end - start - 1));
  for (let left = end - start; left > 0; left--) {
    const second = pack.next(at);
    if (names) reply.addCell(pack.span(at, cellSpan));
    if (values) reply.addCell(pack.span(second, cellSpan));
    if (!isReverse) at = width === 1 ? second : pack.next(second);
    else if (left > 1) at = pack.previous(width === 1 ? at : pack.previous(at));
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
