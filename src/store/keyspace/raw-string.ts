// A string that is edited in place (APPEND, SETRANGE, SETBIT, BITFIELD). It is a growing byte
// buffer, so the cost of an edit does not depend on the length of the string. OBJECT ENCODING
// returns `raw`.

import { copyBytes } from '../../base/text/latin1.js';
import { MutableValue } from './memory.js';
import { OldBytes } from './undo/old-bytes.js';
import type { UndoLog } from './undo/undo-log.js';
import { countCopy } from './work.js';

export class RawString extends MutableValue {
  readonly type = 'string';
  readonly packed = null;
  #buffer: Buffer;
  #length: number;
  /** Set from `saveTo` until the savepoint ends. */
  #old: OldBytes | null = null;

  /** Uses a buffer without copying it, so the caller must not use it any more. */
  constructor(text: string | Buffer) {
    super();
    this.#buffer = typeof text === 'string' ? Buffer.from(text, 'latin1') : text;
    this.#length = text.length;
  }

  static copyOf(bytes: Buffer, start: number, end: number): RawString {
    const copy = Buffer.allocUnsafe(end - start);
    copyBytes(bytes, start, end, copy, 0);
    return new RawString(copy);
  }

  /** Excludes spare capacity, which differs on a member that loaded a snapshot. */
  get bytes(): number {
    return this.#length;
  }

  get length(): number {
    return this.#length;
  }

  override toString(): string {
    return this.#buffer.latin1Slice(0, this.#length);
  }

  /** Bytes [start, end) as text. Both must be within [0, length]. */
  slice(start: number, end: number): string {
    return this.#buffer.latin1Slice(start, end);
  }

  byteAt(offset: number): number {
    return offset < this.#length ? this.#buffer[offset]! : 0;
  }

  /** Sets one byte. Extends the string with zeros if necessary. */
  setByte(offset: number, byte: number): void {
    this.#reserve(offset + 1);
    this.#old?.save(this.#buffer, offset, offset + 1);
    this.#buffer[offset] = byte;
  }

  /** Writes text at an offset. Extends the string with zeros if necessary. */
  write(offset: number, text: string): void {
    this.#reserve(offset + text.length);
    this.#old?.save(this.#buffer, offset, offset + text.length);
    this.#buffer.latin1Write(text, offset);
  }

  append(text: string): void {
    this.write(this.#length, text);
  }

  /** Extends the string with zeros to a length; true when it was shorter. */
  growTo(length: number): boolean {
    if (length <= this.#length) return false;
    this.#reserve(length);
    return true;
  }

  /** The bytes without a copy. Valid until the next edit. To change them, call `edit`. */
  view(): Buffer {
    const buffer = this.#buffer;
    return buffer.length === this.#length ? buffer : buffer.subarray(0, this.#length);
  }

  /** Like `view`, but the caller may change the bytes [start, end). */
  edit(start = 0, end = this.#length): Buffer {
    this.#old?.save(this.#buffer, start, end);
    return this.view();
  }

  /** Makes the savepoint's rollback restore the present bytes. */
  saveTo(undo: UndoLog): void {
    const old = new OldBytes(this.#length, undo.arena);
    this.#old = old;
    undo.add({
      rollBack: () => {
        old.restore(this.#buffer);
        if (this.#length === old.length) return;
        this.#length = old.length;
        this.#moveTo(Buffer.alloc(old.length));
      },
      endUndo: () => {
        this.#old = null;
      },
    });
  }

  copyTo(target: Buffer, at: number): void {
    copyBytes(this.#buffer, 0, this.#length, target, at);
  }

  /** Leaves Node's buffer pool, since a slice that is kept would keep the whole pool alive. */
  keep(): void {
    if (this.#buffer.buffer.byteLength > this.#buffer.length)
      this.#moveTo(Buffer.alloc(this.#length));
  }

  #moveTo(buffer: Buffer): void {
    this.copyTo(buffer, 0);
    this.#buffer = buffer;
  }

  #reserve(length: number): void {
    if (length <= this.#length) return;
    // The counted work assumes that the buffer is copied for each megabyte that it grows.
    countCopy(
      length - this.#length + this.#length * Math.min(1, (length - this.#length) / 2 ** 20),
    );
    if (length > this.#buffer.length) {
      const capacity = length + (this.#length >> 3);
      const isPooled = capacity < Buffer.poolSize / 2;
      this.#moveTo(isPooled ? Buffer.allocUnsafe(capacity).fill(0) : Buffer.alloc(capacity));
    }
    this.#length = length;
  }
}
