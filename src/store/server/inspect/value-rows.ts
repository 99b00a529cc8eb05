// Reads one page of a value as rows of text, and copies no more of a long element than it shows.
// A cursor is a byte offset, a position, or a stream ID with an optional field number.

import { assertNever } from '../../../base/assert.js';
import type { ValuePage, ValueText } from '../../../base/reports/inspection.js';
import { latin1 } from '../../../base/text/latin1.js';
import { formatDouble, toNumberIfSafe } from '../../../base/text/numbers.js';
import { crc32 } from '../../../platform/crypto/checksum.js';
import { lengthOf } from '../../commands/typed-lookup.js';
import { cellLength, cellText, type RowCell } from '../../keyspace/cell.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { formatId, ID_MAX } from '../../keyspace/stream-id.js';
import type { CollectionValue, Value } from '../../keyspace/value.js';
import { formatValue } from './byte-text.js';

type Rows = Pick<ValuePage, 'columns' | 'rows' | 'cursor'>;

/** Text with one character per byte. */
interface Bytes {
  readonly length: number;
  slice(start: number, end: number): string;
}

interface Row {
  readonly cursor: string;
  /** Empty for an expired hash field. */
  readonly cells: readonly Bytes[];
}

const ROWS_PER_PAGE = 50;
const CELL_BYTES_MAX = 1024;
const TEXT_PAGE_BYTES = 16 * 1024;
const COLUMNS = {
  hash: ['Field', 'Value'],
  list: ['Index', 'Value'],
  set: ['Member'],
  zset: ['Score', 'Member'],
  stream: ['ID', 'Field', 'Value'],
} as const;

export function valueLength(value: Value): number {
  if (typeof value !== 'object' || value.type === 'string') return lengthOf(value);
  return value.type === 'list' ? value.length : value.size;
}

export function valueRows(value: Value, cursor: string, now: number): Rows {
  if (typeof value !== 'object') return textRows(String(value), cursor);
  if (value.type === 'string') return textRows(value, cursor);
  const found = readRows(value, cursor, ROWS_PER_PAGE + 1, now);
  const shown = found.slice(0, ROWS_PER_PAGE).filter(({ cells }) => cells.length > 0);
  const rows = shown.map((row) =>
    row.cells.map((cell, column) => {
      const expiresAt = column === 0 ? fieldExpiry(value, row) : 0;
      const text = {
        ...textAt(cell, 0, CELL_BYTES_MAX),
        ...(expiresAt > 0 && { expires_at: expiresAt }),
      };
      return text.omitted_bytes > 0 ? { ...text, element: elementId(value, row, column) } : text;
    }),
  );
  return { columns: COLUMNS[value.type], rows, cursor: found[ROWS_PER_PAGE]?.cursor ?? null };
}

/** Unix time in ms; 0 unless the row is a hash field that expires. */
function fieldExpiry(value: CollectionValue, { cursor }: Row): number {
  return value.type === 'hash' ? value.expireAtPosition(Number(cursor)) : 0;
}

/** One page of an element. Null if the element is no longer at its position. */
export function elementRows(value: Value, id: string, cursor: string, now: number): Rows | null {
  if (typeof value !== 'object' || value.type === 'string') return null;
  const [rowCursor = '', column] = id.split('.');
  const [row] = readRows(value, rowCursor, 1, now);
  const cell = row?.cells[Number(column)];
  if (row === undefined || cell === undefined) return null;
  return elementId(value, row, Number(column)) === id ? textRows(cell, cursor) : null;
}

/** Writes shift positions, so the ID has a checksum of the hash field's name or of the element. */
function elementId({ type }: CollectionValue, { cursor, cells }: Row, column: number): string {
  const name = cells[type === 'hash' ? 0 : column]!;
  const start = Buffer.from(name.slice(0, Math.min(name.length, TEXT_PAGE_BYTES)), 'latin1');
  return `${cursor}.${column}.${crc32(start, name.length)}`;
}

function textRows(whole: Bytes, cursor: string): Rows {
  const start = Math.min(Number.parseInt(cursor, 10), whole.length);
  const text = textAt(whole, start, TEXT_PAGE_BYTES);
  const next = text.omitted_bytes > 0 ? String(whole.length - text.omitted_bytes) : null;
  return { columns: ['Value'], rows: [[text]], cursor: next };
}

function textAt(whole: Bytes, start: number, bytesMax: number): ValueText {
  // The extra byte shows whether the text would end inside a character.
  const end = Math.min(whole.length, start + bytesMax + 1);
  const text = formatValue(whole.slice(start, end), bytesMax);
  return { ...text, omitted_bytes: text.omitted_bytes + whole.length - end };
}

function readRows(value: CollectionValue, cursor: string, count: number, now: number): Row[] {
  const byPosition = (cellsAt: (at: number) => readonly string[]): Row[] => {
    const from = Number.parseInt(cursor, 10);
    const length = Math.min(count, valueLength(value) - from);
    return Array.from({ length }, (_, at) => ({
      cursor: String(from + at),
      cells: cellsAt(from + at),
    }));
  };
  switch (value.type) {
    case 'hash':
      return byPosition((at) =>
        value.volatileSize > 0 && value.hasExpired(now, at) ? [] : value.at(at),
      );
    case 'list':
      return byPosition((at) => [String(at), value.get(at)!]);
    case 'set':
      return byPosition((at) => [value.at(at)]);
    case 'zset':
      return byPosition((at) => {
        const [member, score] = value.at(at)!;
        return [formatDouble(score), member];
      });
    case 'stream':
      return streamRows(value, cursor, count);
    default:
      return assertNever(value, 'value type');
  }
}

/** Each field of an entry is a row. */
function streamRows(stream: StreamValue, cursor: string, count: number): Row[] {
  const [ms = 0, seq = 0, skip = 0] = cursor.split('-').map((part) => toNumberIfSafe(BigInt(part)));
  const start = { ms, seq };
  const rows: Row[] = [];
  stream.locateRange({ start, end: ID_MAX, limit: count, isReverse: false }, (entry, location) => {
    const id = formatId(entry);
    const first = id === formatId(start) ? Number(skip) : 0;
    let items = 0;
    let name: Bytes = '';
    const writeBulk = (item: RowCell): void => {
      const field = items++ >> 1;
      if (field < first || rows.length === count) return;
      if (items % 2 === 1) name = bytesOf(item);
      else rows.push({ cursor: field ? `${id}-${field}` : id, cells: [id, name, bytesOf(item)] });
    };
    location.node.writeItems(location.at, { writeBulk });
    return rows.length < count;
  });
  return rows;
}

/** A long item is not copied, so the result is valid only until the stream changes. */
function bytesOf(item: RowCell): Bytes {
  if (typeof item === 'string' || cellLength(item) <= CELL_BYTES_MAX) return cellText(item);
  const { bytes, start, end } = item;
  return { length: end - start, slice: (from, to) => latin1(bytes, start + from, start + to) };
}
