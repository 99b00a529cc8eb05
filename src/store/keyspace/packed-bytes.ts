// The buffer of a packed collection. It may be a slice of a larger buffer, such as a key table
// page, followed by spare room. An edit that outgrows this room moves the bytes to a shared scratch
// buffer until they are stored again.

import { copyBytes } from '../../base/text/latin1.js';
import { returnScratchBuffer, SCRATCH_BUFFER_BYTES, takeScratchBuffer } from './scratch-buffers.js';

export abstract class PackedBytes {
  protected bytes: Buffer;
  /** Where the collection begins in `bytes`. Offsets count from here. */
  protected start: number;
  length: number;
  #capacity: number;
  #bufferKind: 'borrowed' | 'edit' | 'kept' = 'borrowed';

  constructor(bytes: Buffer, start: number, length: number, room: number) {
    this.bytes = bytes;
    this.start = start;
    this.length = length;
    this.#capacity = room;
  }

  /** Moves the bytes to an offset in `target`. */
  store(target: Buffer, at: number, room: number): void {
    if (this.bytes !== target || this.start !== at) this.copyTo(target, at);
    this.releaseScratch();
    this.#bufferKind = 'borrowed';
    this.#setBuffer(target, at, room);
  }

  /** Moves the bytes to a dedicated buffer, so that the collection stays valid indefinitely. */
  keep(): void {
    const isOversized = this.#capacity > this.length + this.length / 3;
    if (this.#bufferKind !== 'kept' || isOversized) this.#reallocate(this.length >> 3);
  }

  /** Like `keep`, for a collection that is not expected to grow. */
  seal(): void {
    const isOversized = this.#capacity > this.length + (this.length >> 3);
    if (this.#bufferKind !== 'kept' || isOversized) this.#reallocate(0);
  }

  /** Call it when the bytes are no longer needed, so that their scratch buffer can be reused. */
  releaseScratch(): void {
    if (this.#bufferKind !== 'edit') return;
    returnScratchBuffer(this.bytes);
    this.#bufferKind = 'borrowed';
  }

  /** Like `keep`, with `more` bytes of spare capacity. A new buffer gets at least `growth`. */
  reserve(more: number, growth = 0): void {
    if (this.#bufferKind === 'kept' && this.length + more <= this.#capacity) return;
    this.#reallocate(Math.max(more, growth));
  }

  #reallocate(spare: number): void {
    const room = this.length + spare;
    this.store(Buffer.allocUnsafeSlow(room), 0, room);
    this.#bufferKind = 'kept';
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
    if (next <= this.#capacity) {
      // An addition at the end moves only the terminator, for which a native copy takes too long.
      if (at + removed === length - 1) bytes[start + next - 1] = bytes[start + length - 1]!;
      else bytes.copyWithin(start + at + added, start + at + removed, start + length);
    } else {
      const target = this.#allocateLarger(next + (next >> 2));
      copyBytes(bytes, start, start + at, target, 0);
      copyBytes(bytes, start + at + removed, start + length, target, at + added);
      this.#setBuffer(target, 0, target.length);
    }
    this.length = next;
  }

  #allocateLarger(bytes: number): Buffer {
    if (this.#bufferKind === 'borrowed' && bytes <= SCRATCH_BUFFER_BYTES) {
      this.#bufferKind = 'edit';
      return takeScratchBuffer();
    }
    this.releaseScratch();
    return Buffer.allocUnsafeSlow(bytes);
  }

  #setBuffer(target: Buffer, at: number, room: number): void {
    this.bytes = target;
    this.start = at;
    this.#capacity = room;
  }
}

/** Faster than Buffer.readInt32LE on the hot path. */
export function int32At(bytes: Buffer, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}
