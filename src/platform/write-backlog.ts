// Sends a long string in pieces, as fast as the peer reads. A socket would copy the whole string at
// once, and so keep one copy of a stored value for each client that is still downloading it.

import type { Socket } from 'node:net';
import { RingBuffer } from '../base/ring-buffer.js';

/** malloc would map new memory for each larger piece. */
const PIECE_CHARS = 64 * 1024;

/** The long strings that wait for a socket, and everything that was written after them. */
export class WriteBacklog {
  /** Bytes that the socket has not been given yet. */
  bytes = 0;
  readonly #socket: Socket;
  readonly #parts = new RingBuffer<string | Uint8Array>();

  constructor(socket: Socket) {
    this.#socket = socket;
    // Other listeners then see whether the backlog has drained too.
    socket.prependListener('drain', () => this.#fillSocket());
  }

  /** Queues bytes, or a string as latin1. Returns false if a drain event will follow. */
  write(data: string | Uint8Array): boolean {
    this.bytes += data.length;
    if (typeof data !== 'string') {
      this.#parts.push(data);
    } else {
      // A slice refers to its string, and copies nothing.
      for (let at = 0; at < data.length; at += PIECE_CHARS) {
        this.#parts.push(data.slice(at, at + PIECE_CHARS));
      }
    }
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
    const part = this.#parts.shift()!;
    this.bytes -= part.length;
    this.#socket.write(part, 'latin1');
  }
}
