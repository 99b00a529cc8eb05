// Writes one message to a socket after the reply to DATA. A small message leaves in a single write
// with its terminator.

import type { Writable } from 'node:stream';
import { DotStuffer } from './dot-stuffing.js';

export class DataWriter {
  readonly #message: AsyncIterable<Buffer>;
  #isStopped = false;
  #endDrainWait = (): void => {};

  constructor(message: AsyncIterable<Buffer>) {
    this.#message = message;
  }

  /** If the message cannot be read, this rejects without sending the terminator. */
  async writeTo(socket: Writable): Promise<void> {
    const stuffer = new DotStuffer();
    const isOpen = (): boolean => !this.#isStopped && socket.writable;
    for await (const chunk of this.#message) {
      if (!isOpen()) return;
      socket.cork();
      process.nextTick(() => socket.uncork());
      if (!socket.write(stuffer.add(chunk))) await this.#waitForDrain(socket);
      if (!isOpen()) return;
    }
    if (isOpen()) socket.write(stuffer.end());
  }

  /** Must be called when the transaction is over, since a failed socket never drains. */
  stop(): void {
    this.#isStopped = true;
    this.#endDrainWait();
  }

  #waitForDrain(socket: Writable): Promise<void> {
    return new Promise((resolve) => {
      this.#endDrainWait = resolve;
      socket.once('drain', resolve);
    });
  }
}
