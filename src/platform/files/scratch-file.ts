// Temporary files with positional I/O. A scratch file is not durable. It has no name, so the
// operating system frees its space when it is closed or the process dies.

import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { DiskError } from './disk-fault.js';
import { waitForDisk } from './disk-wait.js';

/** The synchronous methods throw DiskError. */
export interface ScratchFile {
  write(position: number, bytes: Uint8Array): void;
  /** Fills `target` completely. */
  read(position: number, target: Uint8Array): void;
  /** Loads a range into the page cache without blocking. Never rejects. */
  prefetch(position: number, length: number): Promise<void>;
  truncate(length: number): void;
  close(): Promise<void>;
}

/** The file system that holds a directory. */
export interface Volume {
  readonly bytes: number;
  readonly freeBytes: number;
  /** True for tmpfs and ramfs, whose files use memory. */
  readonly isInMemory: boolean;
}

const TMPFS_MAGIC = 0x01021994;
const RAMFS_MAGIC = 0x858458f6;
const PREFETCH_BYTES = 2 ** 20;
/**
 * Write-back starts after this many unsynced bytes. The kernel would write gigabytes in one burst,
 * which stalls the syncs of the log.
 */
const DIRTY_BYTES_MAX = 4 * 2 ** 20;

export function volumeOf(directory: string): Volume {
  const { blocks, bavail, bsize, type } = attempt('statfs', directory, () =>
    fs.statfsSync(directory),
  );
  return {
    bytes: blocks * bsize,
    freeBytes: bavail * bsize,
    isInMemory: type === TMPFS_MAGIC || type === RAMFS_MAGIC,
  };
}

/** For programs without a data directory: the temporary directory, unless it is in memory. */
export function scratchDirectory(): string {
  const isOnDisk = (path: string): boolean => fs.existsSync(path) && !volumeOf(path).isInMemory;
  return [tmpdir(), '/var/tmp'].find(isOnDisk) ?? tmpdir();
}

export function openScratch(directory: string): ScratchFile {
  const path = `${directory}/helios-scratch-${randomUUID()}`;
  return attempt('open', path, () => {
    const fd = fs.openSync(path, 'wx+', 0o600);
    try {
      fs.unlinkSync(path);
    } catch (error) {
      fs.closeSync(fd);
      throw error;
    }
    return new SystemScratchFile(fd, path);
  });
}

class SystemScratchFile implements ScratchFile {
  readonly #fd: number;
  readonly #path: string;
  /** Receives prefetched bytes, which nobody reads. */
  readonly #discarded = Buffer.allocUnsafeSlow(PREFETCH_BYTES);
  /** Prefetches run one at a time, to leave the thread pool to the log's syncs. */
  #lastPrefetch = Promise.resolve();
  #dirtyBytes = 0;
  #writingBack: Promise<void> | null = null;

  constructor(fd: number, path: string) {
    this.#fd = fd;
    this.#path = path;
  }

  write(position: number, bytes: Uint8Array): void {
    attempt('write', this.#path, () => {
      for (let at = 0; at < bytes.length;) {
        at += fs.writeSync(this.#fd, bytes, at, bytes.length - at, position + at);
      }
    });
    this.#dirtyBytes += bytes.length;
    if (this.#dirtyBytes >= DIRTY_BYTES_MAX) this.#writingBack ??= this.#writeBack();
  }

  /** Errors are ignored, because readers verify the contents. */
  async #writeBack(): Promise<void> {
    while (this.#dirtyBytes >= DIRTY_BYTES_MAX) {
      this.#dirtyBytes = 0;
      await new Promise((done) => fs.fdatasync(this.#fd, done));
    }
    this.#writingBack = null;
  }

  read(position: number, target: Uint8Array): void {
    attempt('read', this.#path, () => {
      for (let at = 0; at < target.length;) {
        const count = fs.readSync(this.#fd, target, at, target.length - at, position + at);
        if (count === 0) throw new Error('unexpected end of file');
        at += count;
      }
    });
  }

  prefetch(position: number, length: number): Promise<void> {
    this.#lastPrefetch = this.#lastPrefetch.then(async () => {
      for (let at = 0; at < length; at += PREFETCH_BYTES) {
        const count = Math.min(PREFETCH_BYTES, length - at);
        await new Promise((done) =>
          fs.read(this.#fd, this.#discarded, 0, count, position + at, done),
        );
      }
    });
    return this.#lastPrefetch;
  }

  truncate(length: number): void {
    attempt('truncate', this.#path, () => fs.ftruncateSync(this.#fd, length));
  }

  async close(): Promise<void> {
    await Promise.all([this.#lastPrefetch, this.#writingBack]);
    // An error is harmless, because the contents are no longer needed.
    await new Promise((done) => fs.close(this.#fd, done));
  }
}

function attempt<T>(operation: string, path: string, run: () => T): T {
  try {
    return waitForDisk(run);
  } catch (error) {
    throw new DiskError(operation, path, error as Error);
  }
}
