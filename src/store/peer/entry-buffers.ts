// Reuses the memory of large log entries. Each new buffer costs a page fault per 4 KB, and V8 runs
// a full collection for every 64 MB of them.
//
// A buffer holds one record, or one frame from another member. It is reused only after `release`,
// or after `holdUntil` and then `releaseThrough`. Any other buffer is garbage-collected.
// Code that keeps an entry's bytes after the entry has left the log in memory must copy them.

import { RingBuffer } from '../../base/collections/ring-buffer.js';

const MB = 2 ** 20;
/** Smaller buffers are not pooled, because malloc already reuses them. */
const POOLED_BYTES_MIN = 64 * 1024;
const POOLED_BYTES_MAX = 8 * MB;
const FREE_BYTES_MAX = 24 * MB;
/** Once this many bytes are held, new buffers bypass the pool. */
const HELD_BYTES_MAX = 48 * MB;
/** A buffer is at most this many times as large as its content. */
const OVERSIZE_MAX = 1.5;
/** Unused memory is dropped after this many polls without a large entry. */
const IDLE_POLLS = 20;
/** A buffer that is too large for the pool has this much space for a record header before it. */
const HEADROOM_BYTES = 4096;

export class EntryBuffers {
  /** Pooled buffers that callers have not yet passed to `holdUntil` or `release`. */
  readonly #lentBuffers = new WeakSet<ArrayBufferLike>();
  readonly #withHeadroom = new WeakSet<ArrayBufferLike>();
  #heldBuffers = new RingBuffer<{ memory: ArrayBufferLike; index: number }>();
  #heldBytes = 0;
  /** Oldest first. */
  readonly #freeBuffers: ArrayBufferLike[] = [];
  #freeBytes = 0;
  #idlePolls = 0;

  /** An uninitialized buffer. */
  allocate(length: number): Buffer {
    if (length > POOLED_BYTES_MAX) return this.#allocateWithHeadroom(length);
    const isPooled = length >= POOLED_BYTES_MIN && this.#heldBytes <= HELD_BYTES_MAX;
    if (!isPooled) return Buffer.allocUnsafe(length);
    this.#idlePolls = 0;
    const memory = this.#takeFree(length) ?? Buffer.allocUnsafeSlow(sizeClassOf(length)).buffer;
    this.#lentBuffers.add(memory);
    return Buffer.from(memory, 0, length);
  }

  /**
   * A buffer for a record that ends with `payload`. If the payload came in one very large frame,
   * the record takes over that frame's memory, and overwrites the bytes before the payload.
   */
  allocateRecord(length: number, payload: readonly Buffer[]): Buffer {
    if (length <= POOLED_BYTES_MAX || payload.length !== 1) return this.allocate(length);
    const { buffer, byteOffset, byteLength } = payload[0]!;
    const start = byteOffset + byteLength - length;
    const fitsInPlace = start >= 0 && this.#withHeadroom.delete(buffer);
    return fitsInPlace ? Buffer.from(buffer, start, length) : this.allocate(length);
  }

  /** The log index whose release frees the oldest held buffer; Infinity if none is held. */
  get oldestHeld(): number {
    return this.#heldBuffers.peek()?.index ?? Number.POSITIVE_INFINITY;
  }

  /** Keeps the buffer behind `view` out of the pool until entry `index` is released. */
  holdUntil(view: Buffer, index: number): void {
    if (!this.#reclaimIfLent(view)) return;
    this.#heldBuffers.push({ memory: view.buffer, index });
    this.#heldBytes += view.buffer.byteLength;
  }

  /** Returns the buffer behind `view` to the pool. Ignores buffers allocated elsewhere. */
  release(view: Buffer): void {
    if (this.#reclaimIfLent(view)) this.#addFree(view.buffer);
  }

  /** Call when no entry up to `index` is used by the in-memory log, a disk write or a socket. */
  releaseThrough(index: number): void {
    while (this.oldestHeld <= index) {
      const { memory } = this.#heldBuffers.shift()!;
      this.#heldBytes -= memory.byteLength;
      this.#addFree(memory);
    }
  }

  /** Leaves the held buffers to the garbage collector. */
  abandonHeld(): void {
    this.#heldBuffers = new RingBuffer();
    this.#heldBytes = 0;
  }

  /** Empties the pool once it has been idle for IDLE_POLLS calls. */
  poll(): void {
    if (++this.#idlePolls < IDLE_POLLS) return;
    this.#idlePolls = 0;
    this.abandonHeld();
    this.#freeBuffers.length = 0;
    this.#freeBytes = 0;
  }

  #allocateWithHeadroom(length: number): Buffer {
    const whole = Buffer.allocUnsafeSlow(HEADROOM_BYTES + length);
    this.#withHeadroom.add(whole.buffer);
    return whole.subarray(HEADROOM_BYTES);
  }

  #reclaimIfLent(view: Buffer): boolean {
    return view.length >= POOLED_BYTES_MIN && this.#lentBuffers.delete(view.buffer);
  }

  #addFree(memory: ArrayBufferLike): void {
    this.#freeBuffers.push(memory);
    this.#freeBytes += memory.byteLength;
    while (this.#freeBytes > FREE_BYTES_MAX)
      this.#freeBytes -= this.#freeBuffers.shift()!.byteLength;
  }

  #takeFree(length: number): ArrayBufferLike | null {
    for (let i = this.#freeBuffers.length - 1; i >= 0; i--) {
      const { byteLength } = this.#freeBuffers[i]!;
      if (byteLength < length || byteLength > OVERSIZE_MAX * length) continue;
      this.#freeBytes -= byteLength;
      return this.#freeBuffers.splice(i, 1)[0]!;
    }
    return null;
  }
}

/** Rounds up to a power of two, or to one and a half times a power of two. */
function sizeClassOf(length: number): number {
  const step = 2 ** (30 - Math.clz32(length));
  return Math.ceil(length / step) * step;
}
