// Reuses the memory of large log entries. Each new buffer costs a page fault per 4 KB, and V8 runs
// a full collection for every 64 MB of them.
//
// A buffer holds one record, or one frame from another member. It is reused only after `release`,
// or after `holdUntil` and then `releaseThrough`. Any other buffer is garbage-collected.
// Code that keeps an entry's bytes after the entry has left the log in memory must copy them.

import { RingBuffer } from '../../base/ring-buffer.js';

const MB = 2 ** 20;
/** The C library reuses smaller blocks by itself. */
const POOLED_BYTES_MIN = 64 * 1024;
const POOLED_BYTES_MAX = 8 * MB;
const FREE_BYTES_MAX = 24 * MB;
/** Beyond this, new buffers have their exact size and are not tracked. */
const HELD_BYTES_MAX = 48 * MB;
/** A buffer is at most this many times as large as its content. */
const OVERSIZE_MAX = 1.5;
/** Unused memory is dropped after this many polls without a large entry. */
const IDLE_POLLS = 20;

export class EntryBuffers {
  /** Allocated here, and neither held nor free. */
  readonly #lent = new WeakSet<ArrayBufferLike>();
  #held = new RingBuffer<{ memory: ArrayBufferLike; index: number }>();
  #heldBytes = 0;
  /** Oldest first. */
  readonly #free: ArrayBufferLike[] = [];
  #freeBytes = 0;
  #idlePolls = 0;

  /** An uninitialized buffer. */
  readonly allocate = (length: number): Buffer => {
    const isPooled = length >= POOLED_BYTES_MIN && length <= POOLED_BYTES_MAX;
    if (!isPooled || this.#heldBytes > HELD_BYTES_MAX) return Buffer.allocUnsafe(length);
    this.#idlePolls = 0;
    const memory = this.#takeFree(length) ?? Buffer.allocUnsafeSlow(sizeClassOf(length)).buffer;
    this.#lent.add(memory);
    return Buffer.from(memory, 0, length);
  };

  /** The index that the oldest held buffer waits for; Infinity if there is none. */
  get oldestHeld(): number {
    return this.#held.peek()?.index ?? Number.POSITIVE_INFINITY;
  }

  /** Only entries up to `index` use the buffer that `view` is a part of. */
  holdUntil(view: Buffer, index: number): void {
    if (!this.#takeBack(view)) return;
    this.#held.push({ memory: view.buffer, index });
    this.#heldBytes += view.buffer.byteLength;
  }

  /** Nothing uses the buffer that `view` is a part of. Other owners' buffers are ignored. */
  release(view: Buffer): void {
    if (this.#takeBack(view)) this.#addFree(view.buffer);
  }

  /** Neither the log in memory, a disk write nor a socket uses any entry up to `index`. */
  releaseThrough(index: number): void {
    while (this.oldestHeld <= index) {
      const { memory } = this.#held.shift()!;
      this.#heldBytes -= memory.byteLength;
      this.#addFree(memory);
    }
  }

  /** The held buffers are never reused. */
  abandonHeld(): void {
    this.#held = new RingBuffer();
    this.#heldBytes = 0;
  }

  /** Called periodically. */
  poll(): void {
    if (++this.#idlePolls < IDLE_POLLS) return;
    this.#idlePolls = 0;
    this.abandonHeld();
    this.#free.length = 0;
    this.#freeBytes = 0;
  }

  #takeBack(view: Buffer): boolean {
    return view.length >= POOLED_BYTES_MIN && this.#lent.delete(view.buffer);
  }

  #addFree(memory: ArrayBufferLike): void {
    this.#free.push(memory);
    this.#freeBytes += memory.byteLength;
    while (this.#freeBytes > FREE_BYTES_MAX) this.#freeBytes -= this.#free.shift()!.byteLength;
  }

  #takeFree(length: number): ArrayBufferLike | null {
    for (let i = this.#free.length - 1; i >= 0; i--) {
      const { byteLength } = this.#free[i]!;
      if (byteLength < length || byteLength > OVERSIZE_MAX * length) continue;
      this.#freeBytes -= byteLength;
      return this.#free.splice(i, 1)[0]!;
    }
    return null;
  }
}

/** Rounds up to a power of two, or to one and a half times a power of two. */
function sizeClassOf(length: number): number {
  const step = 2 ** (30 - Math.clz32(length));
  return Math.ceil(length / step) * step;
}
