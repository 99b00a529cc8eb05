// Append messages sent to one follower and not acknowledged yet. Invariant: their last indexes
// strictly ascend.

import { assert } from '../../base/assert.js';
import { RingBuffer } from '../../base/collections/ring-buffer.js';

export class Inflights {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  readonly #lastIndexes = new RingBuffer<number>();
  readonly #sizes = new RingBuffer<number>();
  #bytes = 0;
  #newestIndex = 0;

  constructor(messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#lastIndexes.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The limit on bytes is soft: one message may exceed it. */
  get full(): boolean {
    return this.count >= this.#messagesMax || this.#bytes >= this.#bytesMax;
  }

  add(lastIndex: number, bytes: number): void {
    assert(!this.full, 'append sent with a full window');
    assert(
      this.count === 0 || lastIndex > this.#newestIndex,
      `inflight ${lastIndex} does not ascend`,
    );
    this.#lastIndexes.push(lastIndex);
    this.#sizes.push(bytes);
    this.#bytes += bytes;
    this.#newestIndex = lastIndex;
  }

  /** All messages up to `index` are acknowledged. */
  freeTo(index: number): void {
    while (this.count > 0 && this.#lastIndexes.peek()! <= index) {
      this.#lastIndexes.shift();
      this.#bytes -= this.#sizes.shift()!;
    }
  }

  clear(): void {
    while (this.count > 0) {
      this.#lastIndexes.shift();
      this.#sizes.shift();
    }
    this.#bytes = 0;
  }
}
