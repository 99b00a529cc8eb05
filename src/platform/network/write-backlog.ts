// Sends a long string in pieces, as fast as the peer reads. A socket would copy the whole string at
// once, and so keep one copy of a stored value for each client that is still downloading it.

import type { Socket } from 'node:net';
import { RingBuffer } from '../../base/collections/ring-buffer.js';

/** malloc would map new memory for each larger piece. */
const PIECE_CHARS = 64 * 1024;

/** The long strings that wait for a socket, and everything that was written after them. */
export class WriteBacklog {
  readonly #socket: Socket;
  readonly #parts = new RingBuffer<string | Uint8Array>();
  /** The size of all parts, and how much of the first one the socket has been given. */
  #bytes = 0;
  #offset = 0;

  constructor(socket: Socket) {
    this.#socket = socket;
    // Other listeners then see whether the backlog has drained too.
    socket.prependListener('drain', () => this.#fillSocket());
  }

  /** Bytes that the socket has not been given yet. */
  get waitingBytes(): number {
    return this.#bytes - this.#offset;
  }

  /** Includes the socket's buffer. A string counts in full while a part of it keeps it in memory. */
  get pendingBytes(): number {
    return this.waitingBytes + Math.max(this.#offset, this.#socket.writableLength);
  }

  /** Queues bytes, or a string as latin1. Returns false if a drain event will follow. */
  write(data: string | Uint8Array): boolean {
    this.#bytes += data.length;
    this.#parts.push(data);
    this.#fillSocket();
    return !this.#socket.writableNeedDrain;
  }

  /** Gives the socket everything that is left. */
  flush(): void {
    while (this.#hasNext) this.#writeNext();
  }

  #fillSocket(): void {
    while (this.#hasNext && !this.#socket.writableNeedDrain) this.#writeNext();
  }

  get #hasNext(): boolean {
    return this.#parts.length > 0 && this.#socket.writable;
  }

  #writeNext(): void {
    const part = this.#parts.peek()!;
    const from = this.#offset;
    const piece = typeof part === 'string' ? part.slice(from, from + PIECE_CHARS) : part;
    this.#offset += piece.length;
    if (this.#offset === part.length) {
      this.#parts.shift();
      this.#bytes -= part.length;
      this.#offset = 0;
    }
    this.#socket.write(piece, 'latin1');
  }
}
