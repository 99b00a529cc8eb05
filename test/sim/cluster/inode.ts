// The contents of one simulated file: the bytes that programs read, the durable ones, and what a
// crash leaves of the difference. Invariant: without a crash, a read returns what was written.

import type { Rng } from '../../../src/store/base/rng.js';

/**
 * What happens to unsynced bytes in a crash. `prefix`: they are kept up to some byte, as by a file
 * system that writes in order. `zeros`: the file keeps its new size, but only some of the first new
 * sectors were written; the rest is zeros. `drop`: they are all lost. Overwritten and framed bytes
 * are different: the disk keeps any subset of their sectors.
 */
export type CrashStyle = 'prefix' | 'zeros' | 'drop';

const SECTOR = 512;

export class Inode {
  #bytes: Buffer = Buffer.alloc(0);
  size = 0;
  /** Number of bytes from the start that are durable. */
  syncedSize = 0;
  /** Durable bytes that an unsynced truncation has cut off. */
  #cutTail: Buffer | null = null;
  /** The end of the bytes that the commit ring has made durable. */
  #framedSize = 0;
  /** The bytes up to `#framedSize` before a crash. Recovery has to restore them. */
  #promised: Buffer | null = null;
  /** The end of the unsynced writes in place. */
  #rewrittenSize = 0;
  /** The durable contents of overwritten sectors, by position. */
  readonly #oldSectors = new Map<number, Buffer>();

  append(buffers: readonly Uint8Array[]): void {
    let length = 0;
    for (const buffer of buffers) length += buffer.length;
    this.#reserve(this.size + length);
    let at = this.size;
    for (const buffer of buffers) {
      this.#bytes.set(buffer, at);
      at += buffer.length;
    }
    this.size = at;
  }

  truncate(length: number): void {
    if (length < this.syncedSize) {
      this.#cutTail ??= Buffer.from(this.#bytes.subarray(0, this.syncedSize));
      this.syncedSize = length;
    }
    if (length > this.size) this.#reserve(length);
    this.#bytes.fill(0, Math.min(this.size, length));
    this.size = length;
  }

  writeInPlace(position: number, bytes: Uint8Array): void {
    const end = position + bytes.length;
    const durableEnd = Math.min(end, this.syncedSize);
    for (let at = position - (position % SECTOR); at < durableEnd; at += SECTOR) {
      const length = Math.min(SECTOR, this.syncedSize - at);
      if (!this.#oldSectors.has(at)) this.#oldSectors.set(at, this.read(at, length));
    }
    this.#reserve(end);
    this.#bytes.set(bytes, position);
    this.size = Math.max(this.size, end);
    this.#rewrittenSize = Math.max(this.#rewrittenSize, end);
  }

  /** A frame counts only if everything before it is durable. */
  noteFramed(offset: number, length: number): void {
    if (offset <= Math.max(this.syncedSize, this.#framedSize)) this.#framedSize = offset + length;
  }

  /** The synced and framed bytes from `position` on. */
  readDurable(position: number): Buffer {
    const end = Math.max(this.syncedSize, this.#framedSize);
    if (this.#promised === null) return this.read(position, end - position);
    const rest = this.read(this.#framedSize, end - this.#framedSize);
    return Buffer.concat([this.#promised, rest]).subarray(position);
  }

  /** `size`: the size of the file when the sync began. */
  sync(size = this.size): void {
    this.#settle(Math.min(size, this.size));
    if (this.#promised !== null || this.#framedSize <= size) this.#framedSize = 0;
    this.#promised = null;
  }

  read(position: number, length: number): Buffer {
    const end = Math.min(this.size, position + length);
    return Buffer.from(this.#bytes.subarray(Math.min(position, end), end));
  }

  get unsyncedBytes(): number {
    return this.size - this.syncedSize;
  }

  /** Flips one bit. */
  rot(at: number, bit: number): void {
    this.#bytes[at] = this.#bytes[at]! ^ (1 << bit);
  }

  /** Writes a sector that was meant for another file. */
  overwrite(at: number, bytes: Uint8Array): void {
    this.#bytes.set(bytes.subarray(0, this.size - at), at);
  }

  crash(style: CrashStyle, rng: Rng): void {
    if (this.#framedSize > this.syncedSize) this.#promised ??= this.read(0, this.#framedSize);
    const isLost = (): boolean => style === 'drop' || rng.below(2) === 0;
    for (const [at, old] of this.#oldSectors) if (isLost()) this.#bytes.set(old, at);
    const scatteredEnd = Math.min(this.size, Math.max(this.#framedSize, this.#rewrittenSize));
    for (let at = this.syncedSize; at < scatteredEnd;) {
      const end = Math.min(scatteredEnd, at - (at % SECTOR) + SECTOR);
      if (isLost()) this.#bytes.fill(0, at, end);
      at = end;
    }
    if (this.#cutTail !== null && rng.below(2) === 0) {
      this.#bytes = this.#cutTail;
      this.size = this.#cutTail.length;
    } else if (this.size > this.syncedSize) {
      this.size = style === 'drop' ? this.syncedSize : this.#survive(style, rng);
    }
    this.#bytes.fill(0, this.size);
    this.#settle(this.size);
  }

  #settle(syncedSize: number): void {
    this.syncedSize = syncedSize;
    this.#cutTail = null;
    this.#rewrittenSize = 0;
    this.#oldSectors.clear();
  }

  /** Decides which unsynced bytes survive; returns the new size. */
  #survive(style: CrashStyle, rng: Rng): number {
    const end = this.syncedSize + rng.below(this.unsyncedBytes + 1);
    if (style === 'prefix') return end;
    const cut = this.syncedSize + rng.below(end - this.syncedSize + 1);
    const sector = Math.max(this.syncedSize, cut - (cut % SECTOR));
    this.#bytes.fill(0, sector, end);
    return end;
  }

  #reserve(size: number): void {
    if (size <= this.#bytes.length) return;
    const larger = Buffer.alloc(Math.max(size, this.#bytes.length * 2, 4096));
    this.#bytes.copy(larger, 0, 0, this.size);
    this.#bytes = larger;
  }
}
