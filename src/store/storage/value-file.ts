// The value file: a scratch file that holds mail bodies in place of memory. It is not durable; each
// start rebuilds it from the snapshot and the log. Reads and writes are synchronous and go through
// the page cache. Every read is verified, because a failed write-back is not reported otherwise.

import { assert } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import { crc32 } from '../../platform/crypto/checksum.js';
import type { Disk } from '../../platform/files/disk.js';
import { DiskError } from '../../platform/files/disk-fault.js';
import type { ScratchFile } from '../../platform/files/scratch-file.js';
import {
  blocksFor,
  STORED_VALUE_BYTES_MAX,
  UnreadableValueError,
  VALUE_BLOCK_BYTES,
  type ValueLocation,
  type ValueStorage,
} from '../base/value-storage.js';
import { BlockAllocator } from './block-allocator.js';

export interface ValueFileOptions {
  readonly disk: Pick<Disk, 'openScratch' | 'volumeOf'>;
  readonly directory: string;
  /** The file leaves this much space free, which the log needs to record deletions. */
  readonly freeBytesMin: number;
  /** Called when only that margin is left. True lets the value use it, instead of being dropped. */
  readonly mayUseMargin?: () => boolean;
  readonly onGrowth?: (bytes: number) => void;
  /** Called before the error is thrown. */
  readonly onReadError?: (error: UnreadableValueError) => void;
}

/** The free space is measured again after this much growth, or this share of a small file. */
const GROWTH_STEP_SHARE = 1 / 16;
const GROWTH_STEP_BYTES = 4 * 2 ** 20;
/** The log keeps this much space, and the reserve file, even if values must be dropped. */
const LAST_RESORT_FREE_BYTES = 2 ** 20;
/** Each of these takes about a millisecond. */
const TRUNCATE_STEP_BYTES = 4 * 2 ** 20;
const COMPACT_STEP_BLOCKS = 128;

export class ValueFile implements ValueStorage {
  /** Why the most recent failed write failed. */
  lastFailure = '';
  readonly #options: ValueFileOptions;
  readonly #blocks = new BlockAllocator(blocksFor(STORED_VALUE_BYTES_MAX));
  /** Every stored value, by the block after its last one. */
  readonly #valuesByEnd = new Map<number, ValueLocation>();
  /** Null until the first write, and after `close`. */
  #file: ScratchFile | null = null;
  #buffer = Buffer.alloc(0);
  #bytes = 0;
  #allowedGrowth = 0;
  #isClosed = false;

  constructor(options: ValueFileOptions) {
    this.#options = options;
  }

  /** The size of the file. */
  get bytes(): number {
    return this.#bytes;
  }

  get usedBytes(): number {
    return this.#blocks.used * VALUE_BLOCK_BYTES;
  }

  write(content: string | Uint8Array): ValueLocation | null {
    if (this.#isClosed) return null;
    if (this.#buffer.length === 0) this.#buffer = Buffer.alloc(STORED_VALUE_BYTES_MAX);
    const { length } = content;
    const bytes = this.#inWholeBlocks(content);
    const block = this.#blocks.allocate(blocksFor(length));
    if (!this.#writeOrFree(bytes, block, blocksFor(length))) return null;
    const location = { block, length, crc: crc32(bytes.subarray(0, length)) };
    this.#valuesByEnd.set(endOf(location), location);
    return location;
  }

  read({ block, length, crc }: ValueLocation): Buffer {
    if (this.#file === null) throw new UnreadableValueError('the value file is closed');
    const bytes = this.#buffer.subarray(0, length);
    try {
      this.#file.read(block * VALUE_BLOCK_BYTES, bytes);
      if (crc32(bytes) !== crc) throw new Error(`checksum mismatch at block ${block}`);
      return bytes;
    } catch (cause) {
      const error = new UnreadableValueError(
        `cannot read the value file in ${this.#options.directory} (${reasonOf(cause)}). No data ` +
          'is lost: a restart rebuilds the file. Check the disk.',
        { cause },
      );
      this.#options.onReadError?.(error);
      throw error;
    }
  }

  free(location: ValueLocation): void {
    assert(this.#valuesByEnd.get(endOf(location)) === location, 'a value is freed once');
    this.#valuesByEnd.delete(endOf(location));
    this.#blocks.free(location.block, blocksFor(location.length));
  }

  async prefetch(locations: readonly ValueLocation[]): Promise<void> {
    const ranges: { start: number; end: number }[] = [];
    for (const location of locations.toSorted((a, b) => a.block - b.block)) {
      const last = ranges.at(-1);
      if (last !== undefined && location.block <= last.end) last.end = endOf(location);
      else ranges.push({ start: location.block, end: endOf(location) });
    }
    for (const { start, end } of ranges) await this.#prefetchBlocks(start, end);
  }

  /** Returns some unused space to the file system. Resolves with false if it made no progress. */
  async shrink(): Promise<boolean> {
    if (this.#truncate()) return true;
    const start = Math.max(0, this.#blocks.end - COMPACT_STEP_BLOCKS);
    await this.#prefetchBlocks(start, this.#blocks.end);
    const target = Math.max(0, this.#blocks.end - COMPACT_STEP_BLOCKS);
    while (!this.#isClosed && this.#blocks.end > target && this.#moveLastValue());
    return this.#truncate();
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#isClosed = true;
    this.#file = null;
    await file?.close();
  }

  async #prefetchBlocks(start: number, end: number): Promise<void> {
    await this.#file?.prefetch(start * VALUE_BLOCK_BYTES, (end - start) * VALUE_BLOCK_BYTES);
  }

  /** A queue frees its oldest values first, so the file can only shrink if the newest ones move. */
  #moveLastValue(): boolean {
    const location = this.#valuesByEnd.get(this.#blocks.end)!;
    const count = blocksFor(location.length);
    const block = this.#blocks.allocateInHole(count);
    if (block === null) return false;
    this.read(location);
    if (!this.#writeOrFree(this.#buffer, block, count)) return false;
    this.free(location);
    location.block = block;
    this.#valuesByEnd.set(endOf(location), location);
    return true;
  }

  #truncate(): boolean {
    const bytes = Math.max(this.#blocks.end * VALUE_BLOCK_BYTES, this.#bytes - TRUNCATE_STEP_BYTES);
    if (this.#file === null || bytes === this.#bytes) return false;
    try {
      this.#file.truncate(bytes);
    } catch (error) {
      return this.#noteFailure(error);
    }
    this.#bytes = bytes;
    return true;
  }

  /** Returns bytes that begin with the content, and reach the end of its last block. */
  #inWholeBlocks(content: string | Uint8Array): Uint8Array {
    if (typeof content === 'string') this.#buffer.latin1Write(content, 0, content.length);
    else if (content.length % VALUE_BLOCK_BYTES === 0) return content;
    else this.#buffer.set(content);
    return this.#buffer;
  }

  /** Writes newly allocated blocks, and frees them if that fails. */
  #writeOrFree(bytes: Uint8Array, block: number, count: number): boolean {
    const { disk, directory, onGrowth } = this.#options;
    const growth = Math.max(0, (block + count) * VALUE_BLOCK_BYTES - this.#bytes);
    try {
      if (growth > 0) this.#reserve(growth);
      this.#file ??= disk.openScratch(directory);
      // Writing whole blocks saves the kernel from reading the last one first.
      this.#file.write(block * VALUE_BLOCK_BYTES, bytes.subarray(0, count * VALUE_BLOCK_BYTES));
    } catch (error) {
      this.#blocks.free(block, count);
      return this.#noteFailure(error);
    }
    this.#bytes += growth;
    if (growth > 0) onGrowth?.(growth);
    return true;
  }

  #reserve(bytes: number): void {
    const { disk, directory, freeBytesMin, mayUseMargin } = this.#options;
    if (this.#allowedGrowth < bytes) {
      const { freeBytes } = disk.volumeOf(directory);
      const spare = freeBytes - freeBytesMin;
      if (spare < bytes && mayUseMargin?.() && freeBytes - bytes >= LAST_RESORT_FREE_BYTES) return;
      if (spare < bytes) throw new DiskError('write', directory, new Error('the disk is full'));
      this.#allowedGrowth = Math.min(spare, GROWTH_STEP_BYTES, GROWTH_STEP_SHARE * this.#bytes);
    }
    this.#allowedGrowth -= bytes;
  }

  #noteFailure(error: unknown): false {
    if (!(error instanceof DiskError)) throw error;
    this.lastFailure = error.message;
    return false;
  }
}

function endOf({ block, length }: ValueLocation): number {
  return block + blocksFor(length);
}
