// The buffer of a packed collection. It may be a slice of a larger buffer, such as a key table
// page, followed by spare room. An edit that outgrows this room moves the bytes to a shared scratch
// buffer until they are stored again.

import { copyBytes } from '../../base/latin1.js';

const EDIT_BYTES = 4096;
/** Null while an edit uses it, or when a collection that used it was not stored. */
let editMemory: Buffer | null = null;

export abstract class PackedBytes {
  protected bytes: Buffer;
  /** Where the collection begins in `bytes`. Offsets count from here. */
  protected start: number;
  length: number;
  /** The capacity at the current location. */
  #room: number;
  #memory: 'borrowed' | 'edit' | 'kept' = 'borrowed';

  constructor(bytes: Buffer, start: number, length: number, room: number) {
    this.bytes = bytes;
    this.start = start;
    this.length = length;
    this.#room = room;
  }

  /** Moves the bytes to an offset in `target`. */
  store(target: Buffer, at: number, room: number): void {
    if (this.bytes === target && this.start === at) return;
    this.copyTo(target, at);
    if (this.#memory === 'edit') editMemory = this.bytes;
    this.#memory = 'borrowed';
    this.#moveTo(target, at, room);
  }

  /** Gives the collection memory of its own, for as long as it exists. */
  keep(): void {
    if (this.#memory !== 'kept') this.reserve(this.length >> 3);
  }

  /** Like `keep`, with `more` bytes of spare capacity. */
  reserve(more: number): void {
    const room = this.length + more;
    if (this.#memory === 'kept' && room <= this.#room) return;
    this.store(Buffer.allocUnsafeSlow(room), 0, room);
    this.#memory = 'kept';
  }

  copyTo(target: Buffer, at: number): void {
    copyBytes(this.bytes, this.start, this.start + this.length, target, at);
  }

  /** The bytes without a copy. Valid until the next edit. */
  view(): Buffer {
    return this.bytes.subarray(this.start, this.start + this.length);
  }

  /** Replaces `removed` bytes at an offset by `added` bytes, which the caller writes. */
  protected splice(at: number, removed: number, added: number): void {
    if (added === removed) return;
    const { bytes, start, length } = this;
    const next = length + added - removed;
    if (next <= this.#room) {
      // An addition at the end moves only the terminator, for which a native copy takes too long.
      if (at + removed === length - 1) bytes[start + next - 1] = bytes[start + length - 1]!;
      else bytes.copyWithin(start + at + added, start + at + removed, start + length);
    } else {
      const target = this.#moreMemory(next + (next >> 2));
      copyBytes(bytes, start, start + at, target, 0);
      copyBytes(bytes, start + at + removed, start + length, target, at + added);
      this.#moveTo(target, 0, target.length);
    }
    this.length = next;
  }

  #moreMemory(bytes: number): Buffer {
    if (this.#memory === 'borrowed' && bytes <= EDIT_BYTES) {
      const taken = editMemory ?? Buffer.allocUnsafeSlow(EDIT_BYTES);
      editMemory = null;
      this.#memory = 'edit';
      return taken;
    }
    if (this.#memory === 'edit') {
      editMemory = this.bytes;
      this.#memory = 'borrowed';
    }
    return Buffer.allocUnsafeSlow(bytes);
  }

  #moveTo(target: Buffer, at: number, room: number): void {
    this.bytes = target;
    this.start = at;
    this.#room = room;
  }
}

/** Faster than Buffer.readInt32LE on the hot path. */
export function int32At(bytes: Buffer, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}
