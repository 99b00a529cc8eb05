// Reads an RDB file in chunks and lets the event loop run between them, or more often if a pacer
// requires it. All chunks use the same memory: buffers are allocated outside V8's heap, and for
// each 64 MB of new ones V8 marks the whole keyspace, which blocks the process for tens of ms.

import type { FilesToRead, FileToRead } from '../../../platform/files/disk.js';
import type { Pacer } from '../../platform/pacer.js';
import { RdbError } from './format.js';
import { NEED_MORE, RdbInput } from './input.js';

/** About three thousand small keys, which take a few milliseconds. */
const CHUNK_BYTES = 128 * 1024;
/** The chunk size without a pacer, when latency does not matter. */
const UNPACED_CHUNK_BYTES = 2 ** 20;
/** Space reserved before a chunk for the unread tail of the previous chunk. */
const HEADROOM_BYTES = 4096;
const LONG_STRING_BYTES = 4 * 2 ** 20;

export class RdbSource {
  readonly #file: FileToRead;
  readonly input: RdbInput;
  /** Memory of the window. Views of it are valid until the next step. */
  #windowBuffer: Buffer;
  /** Memory for the chunk after the window, which begins at HEADROOM_BYTES. */
  #prefetchBuffer: Buffer = Buffer.alloc(0);
  /** The pending read-ahead. Resolves with the chunk's length. */
  #prefetch: Promise<number> = Promise.resolve(0);

  private constructor(file: FileToRead, input: RdbInput, room: Buffer) {
    this.#file = file;
    this.input = input;
    this.#windowBuffer = room;
  }

  static async open(disk: FilesToRead, path: string): Promise<RdbSource> {
    const file = await disk.open(path, { create: false, readOnly: true });
    const room = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    const length = await file.read(0, room);
    return new RdbSource(file, new RdbInput(file.size, room.subarray(0, length)), room);
  }

  get size(): number {
    return this.#file.size;
  }

  async close(): Promise<void> {
    await this.#prefetch.catch(() => {});
    await this.#file.close();
  }

  /**
   * Calls `step` until it returns false. When the window is too short for a step, it is called
   * again with a longer one, from where it has set the mark last. A pacer may pause between steps.
   */
  async run(step: () => boolean, pacer: Pacer | null = null): Promise<void> {
    const chunk = pacer === null ? UNPACED_CHUNK_BYTES : CHUNK_BYTES;
    this.#readAhead(chunk);
    for (;;) {
      if (pacer?.due) await pacer.rest();
      this.input.mark();
      try {
        if (!step()) return;
      } catch (error) {
        if (error !== NEED_MORE) throw error;
        this.input.rewind();
        // Grow the reads with a large object, so that its parsing restarts only a few times.
        const rest = await this.#extendWindow();
        await this.#readLongString();
        this.#readAhead(Math.max(chunk, rest));
        pacer?.begin();
      }
    }
  }

  /**
   * Reads the rest of a long string at once. Doubling the window would take three times its size.
   */
  async #readLongString(): Promise<void> {
    const { input } = this;
    const { windowEnd, buffered, neededEnd } = input;
    const missing = neededEnd - windowEnd;
    if (missing < Math.max(LONG_STRING_BYTES, buffered)) return;
    const length = buffered + Math.min(missing + CHUNK_BYTES, this.size - windowEnd);
    if (length > this.#windowBuffer.length) this.#windowBuffer = Buffer.allocUnsafeSlow(length);
    const window = this.#windowBuffer.subarray(0, length);
    input.release(window);
    await this.#read(windowEnd, window.subarray(buffered));
    input.extend(window);
  }

  #readAhead(bytes: number): void {
    const { windowEnd } = this.input;
    const end = HEADROOM_BYTES + Math.min(bytes, this.size - windowEnd);
    if (end > this.#prefetchBuffer.length) this.#prefetchBuffer = Buffer.allocUnsafeSlow(end);
    this.#prefetch = this.#read(windowEnd, this.#prefetchBuffer.subarray(HEADROOM_BYTES, end));
    // A failure is reported only when the chunk is awaited.
    this.#prefetch.catch(() => {});
  }

  async #read(position: number, room: Buffer): Promise<number> {
    const length = await this.#file.read(position, room);
    if (length === room.length && length > 0) return length;
    throw new RdbError(position, 'the file became shorter while it was read');
  }

  /** Appends the prefetched chunk to the window's unread tail. Returns the tail's length. */
  async #extendWindow(): Promise<number> {
    const end = HEADROOM_BYTES + (await this.#prefetch);
    const { input } = this;
    const rest = input.buffered;
    const spare = this.#prefetchBuffer;
    if (rest <= HEADROOM_BYTES) {
      const window = spare.subarray(HEADROOM_BYTES - rest, end);
      input.release(window);
      input.extend(window);
      this.#prefetchBuffer = this.#windowBuffer;
      this.#windowBuffer = spare;
    } else {
      const length = rest + end - HEADROOM_BYTES;
      if (length > this.#windowBuffer.length) this.#windowBuffer = Buffer.allocUnsafeSlow(length);
      const window = this.#windowBuffer.subarray(0, length);
      input.release(window);
      spare.copy(window, rest, HEADROOM_BYTES, end);
      input.extend(window);
    }
    return rest;
  }
}
