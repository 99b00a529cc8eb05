// A cell is one byte string of a collection: a member, a field, a value or a list element. Tables
// accept and return cells as strings or as spans, so requests, files and replies need no
// conversion.
//
// A collection's encoding, order, counted work and size estimate are replicated. Where its bytes
// are is local to a member, and no result may depend on it.

import { type ByteSpan, copyBytes, latin1, putLatin1 } from '../../base/text/latin1.js';

export type RowCell = string | ByteSpan;

const NO_BYTES = Buffer.alloc(0);

export function newSpan(): ByteSpan {
  return { bytes: NO_BYTES, start: 0, end: 0 };
}

export function cellLength(cell: RowCell): number {
  return typeof cell === 'string' ? cell.length : cell.end - cell.start;
}

export function cellText(cell: RowCell): string {
  return typeof cell === 'string' ? cell : latin1(cell.bytes, cell.start, cell.end);
}

export function cellByte(cell: RowCell, at: number): number {
  return typeof cell === 'string' ? cell.charCodeAt(at) : cell.bytes[cell.start + at]!;
}

export function putCell(target: Buffer, at: number, cell: RowCell): void {
  if (typeof cell === 'string') putLatin1(target, at, cell);
  else copyBytes(cell.bytes, cell.start, cell.end, target, at);
}

/** How many leading bytes of the cell, up to `limit`, equal the bytes at `at`. */
export function commonPrefix(bytes: Buffer, at: number, cell: RowCell, limit: number): number {
  let same = 0;
  if (typeof cell === 'string') {
    while (same < limit && bytes[at + same] === cell.charCodeAt(same)) same++;
  } else {
    const { bytes: other, start } = cell;
    while (same < limit && bytes[at + same] === other[start + same]) same++;
  }
  return same;
}

export function compareTexts(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
