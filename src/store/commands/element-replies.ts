// Takes many elements out of a collection at once: as a reply that copies the stored bytes, or as
// strings, whose memory is limited.
//
// A reply with copied bytes can be sent only once.

import { DOUBLE_BYTES_MAX, putDouble } from '../../base/text/numbers.js';
import { newSpan } from '../keyspace/cell.js';
import { Listpack } from '../keyspace/listpack.js';
import { NAME, type RowBlock, VALUE } from '../keyspace/row-block.js';
import type { RowStore, RowVisitor } from '../keyspace/row-store.js';
import type { PackableValue } from '../keyspace/value.js';
import { type AggregateType, EncodedList, type Reply } from '../resp/reply.js';
import { REPEATS_MAX, randomPositions } from './collection-arguments.js';
import type { CommandContext } from './spec.js';
import { admitElements, admitItem, admitWorkingBytes, elementCount } from './working-memory.js';

/** For fewer elements, strings are as fast. */
const COPIED_ELEMENTS_MIN = 4;
const SCRIPT_COPIED_ELEMENTS_MIN = 16;
/** A script needs a second copy of the reply, so it reads larger collections as strings. */
const SCRIPT_COPIED_BYTES_MAX = 8 * 2 ** 20;
/** Up to this many repeated elements take little memory even as separate strings. */
export const UNSHARED_READS_MAX = 1024;

/** The memory that choosing one random element takes. */
const RANDOM_POSITION_BYTES = 32;

/** A member, a value, or a name with its value or score. */
type ReadElement = string | null | readonly [string, string | number];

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
  admitElements(context, value, count, 'copied', selection.names && selection.values);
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
 * Throws if the elements do not fit into a reply, so `read` must change nothing.
 */
export function readEach<K, T extends ReadElement>(
  context: CommandContext,
  value: PackableValue,
  wanted: readonly K[],
  read: (key: K) => T,
): T[] {
  const known = value.rows === null || wanted.length <= UNSHARED_READS_MAX ? null : new Map<K, T>();
  return wanted.map((key) => {
    const element = known?.get(key) ?? read(key);
    if (known !== null && known.size < REPEATS_MAX) known.set(key, element);
    admitElement(context, element);
    return element;
  });
}

function admitElement(context: CommandContext, element: ReadElement | number): void {
  if (typeof element === 'string') admitItem(context, element.length);
  else if (element === null || typeof element === 'number') admitItem(context, 0);
  else for (const item of element) admitElement(context, item);
}

/** The elements of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. A negative count allows repeats. */
export function readRandom<T extends ReadElement>(
  context: CommandContext,
  value: PackableValue,
  count: number,
  read: (position: number) => T,
  choose = randomPositions,
): T[] {
  const size = elementCount(value);
  context.legacyAccounting?.admitElements(context, value, Math.abs(count));
  admitWorkingBytes(context, RANDOM_POSITION_BYTES * Math.abs(Math.min(count, size)));
  const positions = choose(context.rng, size, count);
  if (count < 0) return readEach(context, value, positions, read);
  return positions.map((position) => {
    const element = read(position);
    admitElement(context, element);
    return element;
  });
}

/** Groups a flat list into arrays of two items. */
export function pairsOf(items: readonly Reply[]): readonly Reply[] {
  const pairs: Reply[] = [];
  for (let i = 0; i < items.length; i += 2) pairs.push([items[i]!, items[i + 1]!]);
  return pairs;
}
