// The edits of a row block, newest first, from which its earlier rows can be rebuilt.

import { NAME, type RowBlock, VALUE } from './row-block.js';

/** The heap that an undo record takes, besides the characters of its cells. */
const RECORD_BYTES = 112;

export interface EditLog {
  readonly earlier: EditLog | null;
  readonly row: number;
  /** The number of rows that the edit has put at `row`. */
  readonly added: number;
  /** The row that was there before. The name is null if the edit removed none. */
  readonly name: string | null;
  readonly value: string;
  readonly number: number;
}

/** The memory that `withEdit` needs for an edit. */
export function editBytes(block: RowBlock, row: number, removed: number): number {
  let bytes = Math.max(1, removed) * RECORD_BYTES;
  for (let at = row; at < row + removed; at++) bytes += block.rowLength(at);
  return bytes;
}

/** Call before `removed` rows from `row` on are replaced by `added` others. */
export function withEdit(
  earlier: EditLog | null,
  block: RowBlock,
  row: number,
  removed: number,
  added: number,
): EditLog | null {
  if (removed === 0) return { earlier, row, added, name: null, value: '', number: 0 };
  let log = earlier;
  for (let at = row + removed - 1; at >= row; at--) {
    log = {
      earlier: log,
      row: at,
      added: at === row ? added : 0,
      name: block.text(at, NAME),
      value: block.width === 2 ? block.text(at, VALUE) : '',
      number: block.number(at),
    };
  }
  return log;
}

/** Returns a copy of the block as it was before the edits. Restored rows have no tags. */
export function withoutEdits(edited: RowBlock, log: EditLog | null): RowBlock {
  const block = edited.clone();
  for (let undo = log; undo !== null; undo = undo.earlier) {
    const { row, added, name, value, number } = undo;
    if (added === 1 && name !== null) {
      block.replace(row, NAME, name);
      if (block.width === 2) block.replace(row, VALUE, value);
      block.setNumber(row, number);
      continue;
    }
    if (added > 0) block.remove(row, row + added);
    if (name !== null) block.insert(row, name, value, number);
  }
  return block;
}
