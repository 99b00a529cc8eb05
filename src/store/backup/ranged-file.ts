// Reads a remote file in ranges, and downloads the next ranges while a sequential reader is busy.

import type { FileToRead } from '../../platform/files/disk.js';

const RANGE_BYTES = 8 * 2 ** 20;
const RANGES_AHEAD = 2;

/** Resolves with the bytes [from, to), or with the whole file if the store ignores ranges. */
export type RangeDownload = (from: number, to: number) => Promise<Buffer>;

export class RangedFile implements FileToRead {
  readonly size: number;
  readonly #download: RangeDownload;
  #window: Buffer = Buffer.alloc(0);
  #windowStart = 0;
  /** Downloads of the ranges that follow the window, in order. */
  #ahead: Promise<Buffer>[] = [];

  constructor(size: number, download: RangeDownload) {
    this.size = size;
    this.#download = download;
  }

  async read(position: number, room: Buffer): Promise<number> {
    let done = 0;
    while (done < room.length && position + done < this.size) {
      const at = position + done;
      if (at < this.#windowStart || at >= this.#windowEnd) await this.#moveWindow(at);
      done += this.#window.copy(room, done, at - this.#windowStart);
    }
    return done;
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#ahead.splice(0));
  }

  get #windowEnd(): number {
    return this.#windowStart + this.#window.length;
  }

  /** The first range comes alone, because many readers want only a header. */
  async #moveWindow(at: number): Promise<void> {
    const isSequential = at > 0 && at === this.#windowEnd;
    if (!isSequential) await this.close();
    const ranges = isSequential ? 1 + RANGES_AHEAD : 1;
    const ahead = this.#ahead;
    this.#ahead = [];
    while (ahead.length < ranges) {
      const from = at + ahead.length * RANGE_BYTES;
      if (from >= this.size) break;
      const range = this.#download(from, Math.min(this.size, from + RANGE_BYTES));
      // A failure is reported only when the range is needed.
      range.catch(() => {});
      ahead.push(range);
    }
    this.#window = await ahead.shift()!;
    this.#windowStart = this.#window.length === this.size ? 0 : at;
    this.#ahead = ahead;
  }
}
