// The sending side of a compressed link; see block-codec.ts. Small blocks are sent at once. Large
// blocks are deflated in the thread pool, one at a time, and later frames wait behind them.

import { RingBuffer } from '../../base/collections/ring-buffer.js';
import type { Connection } from '../../platform/network/net.js';
import { deflateInPool, deflateNow } from '../platform/deflate.js';
import { BLOCK_BYTES_MAX, encodeDeflated, encodeStored } from './block-codec.js';

/** Shorter blocks, such as heartbeats, would hardly shrink. */
const DEFLATED_BYTES_MIN = 512;
/** Deflating this much blocks the event loop for less than half a millisecond. */
const INLINE_BYTES_MAX = 16 * 1024;
/** A block is incompressible if more than this share of its size remains. */
const COMPRESSED_RATIO_MAX = 0.95;
/** After an incompressible block, compression is skipped for this multiple of its size. */
const SKIP_FACTOR = 4;

type BlockOutput = Pick<Connection, 'writev' | 'end' | 'pendingBytes'>;

export class BlockWriter {
  readonly #connection: BlockOutput;
  readonly #queue = new RingBuffer<Uint8Array>();
  /** Bytes at the start of the first queued buffer that are in a block already. */
  #headOffset = 0;
  /** Bytes that are queued or being deflated. */
  #unsentBytes = 0;
  #bytesToSkip = 0;
  #isDeflating = false;
  #state: 'open' | 'ending' | 'stopped' = 'open';

  constructor(connection: BlockOutput) {
    this.#connection = connection;
  }

  get pendingBytes(): number {
    return this.#unsentBytes + this.#connection.pendingBytes;
  }

  /** The buffers must not change afterwards. */
  writev(buffers: readonly Uint8Array[]): void {
    for (const buffer of buffers) {
      this.#queue.push(buffer);
      this.#unsentBytes += buffer.length;
    }
    this.#sendQueued();
  }

  /** Ends the connection once everything is sent. */
  end(): void {
    this.#state = 'ending';
    this.#sendQueued();
  }

  /** Stops compressing. Call when the connection has closed. */
  stop(): void {
    this.#state = 'stopped';
  }

  #sendQueued(): void {
    while (this.#unsentBytes > 0 && !this.#isDeflating) {
      const block = this.#takeBlock();
      if (block.length < DEFLATED_BYTES_MIN || block.length <= this.#bytesToSkip) {
        this.#bytesToSkip -= block.length;
        this.#send(block, null);
      } else if (block.length <= INLINE_BYTES_MAX) {
        this.#send(block, deflateNow(block));
      } else {
        void this.#sendLarge(block);
      }
    }
    if (this.#state === 'ending' && this.#unsentBytes === 0) this.#connection.end();
  }

  async #sendLarge(block: Uint8Array): Promise<void> {
    this.#isDeflating = true;
    // zlib fails only for lack of memory. The block is then sent uncompressed.
    const deflated = await deflateInPool(block).catch(() => null);
    if (this.#state === 'stopped') return;
    this.#isDeflating = false;
    this.#send(block, deflated);
    this.#sendQueued();
  }

  #send(block: Uint8Array, deflated: Uint8Array | null): void {
    this.#unsentBytes -= block.length;
    const shrank = deflated !== null && deflated.length <= COMPRESSED_RATIO_MAX * block.length;
    if (deflated !== null) this.#bytesToSkip = shrank ? 0 : SKIP_FACTOR * block.length;
    this.#connection.writev(shrank ? encodeDeflated(deflated, block.length) : encodeStored(block));
  }

  #takeBlock(): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let room = BLOCK_BYTES_MAX; room > 0 && this.#queue.length > 0;) {
      const first = this.#queue.peek()!;
      const part = first.subarray(this.#headOffset, this.#headOffset + room);
      parts.push(part);
      room -= part.length;
      this.#headOffset += part.length;
      if (this.#headOffset < first.length) break;
      this.#queue.shift();
      this.#headOffset = 0;
    }
    return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
  }
}
