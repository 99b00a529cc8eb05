// The receiving side of a compressed link; see block-codec.ts. A few kilobytes on the wire can
// inflate to megabytes. So each turn of the event loop inflates a limited amount, and the
// connection is not read while blocks are waiting.

import { RingBuffer } from '../../base/collections/ring-buffer.js';
import type { Connection } from '../../platform/network/net.js';
import type { Clock } from '../../platform/time/clock.js';
import { decodeBlock } from './block-codec.js';
import type { EntryBuffers } from './entry-buffers.js';
import { FRAME_BYTES_MAX, FrameDecoder } from './frame.js';

/** Bytes inflated per event-loop turn. Node reads as much from an uncompressed connection. */
const TURN_BYTES_MAX = 2 * 2 ** 20;

export interface BlockReaderParts {
  readonly connection: Pick<Connection, 'pause' | 'resume'>;
  readonly clock: Pick<Clock, 'endOfTurn'>;
  readonly buffers?: EntryBuffers;
  readonly onFrame: (kind: number, body: Buffer) => void;
  /** The data is invalid. No more frames follow. */
  readonly onFault: (reason: string) => void;
}

export class BlockReader {
  readonly #parts: BlockReaderParts;
  readonly #decoder: FrameDecoder;
  readonly #blocks = new RingBuffer<{ kind: number; body: Buffer }>();
  /** Bytes that may be inflated before the event loop has to run. */
  #turnBytesLeft = TURN_BYTES_MAX;
  #isPausedByConsumer = false;
  #isReading = true;
  #isStopped = false;

  constructor(parts: BlockReaderParts) {
    this.#parts = parts;
    this.#decoder = new FrameDecoder(parts.onFrame, parts.buffers);
    this.#decoder.bytesMax = FRAME_BYTES_MAX;
  }

  push(kind: number, body: Buffer): void {
    this.#blocks.push({ kind, body });
    this.#deliverQueued();
  }

  /** Takes effect after the current block. */
  pause(): void {
    this.#isPausedByConsumer = true;
  }

  resume(): void {
    this.#isPausedByConsumer = false;
    this.#parts.clock.endOfTurn(() => this.#deliverQueued());
  }

  /** Delivers no more frames, even if they have arrived. */
  stop(): void {
    this.#isStopped = true;
    this.#decoder.stop();
  }

  #deliverQueued(): void {
    while (
      this.#blocks.length > 0 &&
      this.#turnBytesLeft > 0 &&
      !this.#isPausedByConsumer &&
      !this.#isStopped
    ) {
      const fault = this.#deliverBlock();
      if (fault === null) continue;
      this.stop();
      this.#parts.onFault(fault);
    }
    const reads = this.#blocks.length === 0;
    if (this.#isStopped || reads === this.#isReading) return;
    this.#isReading = reads;
    if (reads) this.#parts.connection.resume();
    else this.#parts.connection.pause();
  }

  /** Delivers the first queued block. Returns an error message or null. */
  #deliverBlock(): string | null {
    const { kind, body } = this.#blocks.shift()!;
    const bytes = decodeBlock(kind, body);
    if (typeof bytes === 'string') return bytes;
    this.#turnBytesLeft -= bytes.length;
    if (this.#turnBytesLeft <= 0) this.#parts.clock.endOfTurn(this.#renewBudget);
    return this.#decoder.push(bytes);
  }

  readonly #renewBudget = (): void => {
    this.#turnBytesLeft = TURN_BYTES_MAX;
    this.#deliverQueued();
  };
}
