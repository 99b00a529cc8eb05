// Reads one page of a value as rows of text. A cursor is a byte offset, a position or a stream ID.

import { assertNever } from '../../../base/assert.js';
import type { ValuePage, ValueText } from '../../../base/inspection.js';
import { formatDouble, toNumberIfSafe } from '../../../base/numbers.js';
import { lengthOf } from '../../commands/typed-lookup.js';
import type { StreamValue } from '../../keyspace/stream.js';
import { formatId, ID_MAX, idAfter, isBefore, type StreamId } from '../../keyspace/stream-id.js';
import type { StringValue, Value } from '../../keyspace/value.js';
import { formatValue } from './byte-text.js';

type Rows = Pick<ValuePage, 'columns' | 'rows' | 'cursor'>;

const ROWS_PER_PAGE = 50;
const CELL_BYTES_MAX = 1024;
const STRING_PAGE_BYTES = 16 * 1024;
/** Stream entries are copied whole, so a page ends once it has read this much. */
const STREAM_PAGE_BYTES = 1024 * 1024;

export function valueLength(value: Value): number {
  if (typeof value !== 'object' || value.type === 'string') return lengthOf(value);
  return value.type === 'list' ? value.length : value.size;
}

export function valueRows(value: Value, cursor: string, now: number): Rows {
  const from = Number.parseInt(cursor, 10);
  if (typeof value !== 'object' || value.type === 'string') return stringRows(value, from);
  const page = (columns: string[], rowAt: (at: number) => readonly string[] | null): Rows => {
    const length = valueLength(value);
    const end = Math.min(length, from + ROWS_PER_PAGE);
    const rows: ValueText[][] = [];
    for (let at = from; at < end; at++) {
      const row = rowAt(at);
      if (row !== null) rows.push(row.map(cell));
    }
    return { columns, rows, cursor: end < length ? String(end) : null };
  };
  switch (value.type) {
    case 'hash':
      return page(['Field', 'Value'], (at) =>
        value.volatileSize > 0 && value.hasExpired(now, at) ? null : value.at(at),
      );
    case 'list':
      return page(['Index', 'Value'], (at) => [String(at), value.get(at)!]);
    case 'set':
      return page(['Member'], (at) => [value.at(at)]);
    case 'zset':
      return page(['Score', 'Member'], (at) => {
        const [member, score] = value.at(at)!;
        return [formatDouble(score), member];
      });
    case 'stream':
      return streamRows(value, cursor);
    default:
      return assertNever(value, 'value type');
  }
}

function cell(text: string): ValueText {
  return formatValue(text, CELL_BYTES_MAX);
}

function stringRows(value: StringValue, from: number): Rows {
  const whole = typeof value === 'number' ? String(value) : value;
  const start = Math.min(from, whole.length);
  // The extra byte shows whether the page would end inside a character.
  const part = whole.slice(start, Math.min(whole.length, start + STRING_PAGE_BYTES + 1));
  const shown = formatValue(part, STRING_PAGE_BYTES);
  const end = start + part.length - shown.omitted_bytes;
  return {
    columns: ['Value'],
    rows: [[{ ...shown, omitted_bytes: whole.length - end }]],
    cursor: end < whole.length ? String(end) : null,
  };
}

/** Each field of an entry is a row. */
function streamRows(stream: StreamValue, cursor: string): Rows {
  const [ms = 0, seq = 0] = cursor.split('-').map((part) => toNumberIfSafe(BigInt(part)));
  const last = stream.lastEntryId;
  const rows: ValueText[][] = [];
  let next: StreamId | null = { ms, seq };
  let bytes = 0;
  while (next !== null && rows.length < ROWS_PER_PAGE && bytes < STREAM_PAGE_BYTES) {
    const entries = stream.read(next, ID_MAX, 1);
    next = null;
    for (const { id, items } of entries) {
      const fields = items.length / 2;
      for (let at = 0; at < Math.min(fields, ROWS_PER_PAGE); at++) {
        rows.push([formatId(id), items[2 * at]!, items[2 * at + 1]!].map(cell));
      }
      const omitted = fields - ROWS_PER_PAGE;
      if (omitted > 0) rows.push([formatId(id), `(${omitted} more fields)`, ''].map(cell));
      for (const item of items) bytes += item.length;
      if (isBefore(id, last)) next = idAfter(id);
    }
  }
  return { columns: ['ID', 'Field', 'Value'], rows, cursor: next === null ? null : formatId(next) };
}
