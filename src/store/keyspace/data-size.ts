// The size of a set of keys, and how it divides between memory and disk.

import { blocksFor, VALUE_BLOCK_BYTES } from '../base/value-storage.js';

/** Estimated memory of an external string whose content is on disk. */
export const HANDLE_BYTES = 192;

export class DataSize {
  /** The estimate for all keys and values (memory.ts), including external strings. */
  bytes = 0;
  externalCount = 0;
  /** The disk space that the external strings need. */
  externalBytes = 0;
  /** The memory that is saved if all external strings are on disk. */
  #savableBytes = 0;

  /** Adds or subtracts an external string. The caller counts its length in `bytes`. */
  countExternal(length: number, sign: 1 | -1): void {
    this.externalCount += sign;
    this.externalBytes += sign * blocksFor(length) * VALUE_BLOCK_BYTES;
    this.#savableBytes += sign * (length - HANDLE_BYTES);
  }

  add(other: DataSize, sign: 1 | -1 = 1): void {
    this.bytes += sign * other.bytes;
    this.externalCount += sign * other.externalCount;
    this.externalBytes += sign * other.externalBytes;
    this.#savableBytes += sign * other.#savableBytes;
  }

  /**
   * The memory that the data needs. The share of the external strings that exceeds `diskLimit`
   * counts as memory, so a small disk never lowers the amount that fits.
   */
  memoryBytes(diskLimit: number): number {
    if (this.externalBytes <= diskLimit) return this.bytes - this.#savableBytes;
    return this.bytes - Math.floor(this.#savableBytes * (diskLimit / this.externalBytes));
  }
}
