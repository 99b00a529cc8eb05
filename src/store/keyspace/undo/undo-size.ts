// Estimates the memory of the old values that a savepoint holds. The estimate decides when a script
// is stopped, so it depends only on replicated sizes, never on where a member stores a value.

import { newSpan } from '../cell.js';
import { HANDLE_BYTES } from '../data-size.js';
import { INLINE_TEXT_BYTES_MAX, type KeyTable } from '../key-table.js';
import { isString, valueBytes } from '../value.js';

/** Up to this size a collection may be inline, and is then copied whole. */
const COPIED_COLLECTION_BYTES_MAX = 4 * 1024;
/** The undo record of a row, spread over the two arguments that usually name it. */
const ARGUMENT_BYTES = 56;

const textSpan = newSpan();

export class UndoSize {
  /** Small values, flushed databases and messages. */
  #wholeBytes = 0;
  /** The first sizes of the large values, which bound what is saved of them. */
  #largeBytes = 0;
  /** What commands have removed from large values, or overwritten in them. */
  #editedBytes = 0;
  #commandTouchesLarge = false;

  get bytes(): number {
    return this.#wholeBytes + Math.min(this.#largeBytes, this.#editedBytes);
  }

  add(bytes: number): void {
    this.#wholeBytes += bytes;
  }

  /** Call before each change of a key. `isFirst` says that the key was just saved. */
  countKey(table: KeyTable, slot: number, isFirst: boolean): void {
    if (!isFirst && this.#largeBytes === 0) return;
    const bytes = table.bytesAt(slot);
    if (isLarge(table, slot, bytes)) {
      this.#commandTouchesLarge = true;
      if (isFirst) this.#largeBytes += bytes;
    } else if (isFirst) {
      this.#wholeBytes += bytes > HANDLE_BYTES ? bytes - bytesOnDisk(table, slot) : bytes;
    }
  }

  /** Call before a key gets another value, which may be as large and so hide the loss. */
  countReplacement(table: KeyTable, slot: number): void {
    if (this.#largeBytes === 0) return;
    const bytes = table.bytesAt(slot);
    if (isLarge(table, slot, bytes)) this.#editedBytes += bytes;
  }

  /** Whatever the command has sent and has not made the data grow has replaced old bytes. */
  endCommand(args: readonly string[], growth: number): void {
    if (!this.#commandTouchesLarge) return;
    this.#commandTouchesLarge = false;
    let sent = 0;
    for (let at = 1; at < args.length; at++) sent += ARGUMENT_BYTES + args[at]!.length;
    this.#editedBytes += Math.max(0, sent - growth);
  }

  clear(): void {
    this.#wholeBytes = 0;
    this.#largeBytes = 0;
    this.#editedBytes = 0;
    this.#commandTouchesLarge = false;
  }
}

/** True if the value is saved in parts, or not copied at all. */
function isLarge(table: KeyTable, slot: number, bytes: number): boolean {
  if (bytes <= COPIED_COLLECTION_BYTES_MAX || table.externalAt(slot) !== null) return false;
  if (table.readText(slot, textSpan)) return false;
  const value = table.valueAt(slot)!;
  return isString(value) ? valueBytes(value) > INLINE_TEXT_BYTES_MAX : value.packed === null;
}

function bytesOnDisk(table: KeyTable, slot: number): number {
  const external = table.externalAt(slot);
  return external === null ? 0 : external.length - HANDLE_BYTES;
}
