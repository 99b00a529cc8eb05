// A client connection without a socket: a test delivers input to it and reads the replies.

import Parser from 'redis-parser';
import type { Connection } from '../../../../src/platform/network/net.js';

/** A connection without a socket. */
export class FakeConnection implements Connection {
  readonly remote: string;
  readonly local = '127.0.0.1:2';
  readonly pendingBytes = 0;
  readonly replies: unknown[] = [];
  closed = false;
  #deliver: (chunk: Buffer) => void = () => {};
  #ended: () => void = () => {};
  readonly #parser = new Parser({
    returnReply: (reply) => this.replies.push(reply),
    returnError: (error) => this.replies.push(error),
  });

  constructor(remote = '127.0.0.1:1') {
    this.remote = remote;
  }

  writev(): boolean {
    return true;
  }
  write(data: string | Uint8Array): boolean {
    this.#parser.execute(Buffer.from(data as string, 'latin1'));
    return true;
  }
  onData(run: (chunk: Buffer) => void): void {
    this.#deliver = run;
  }
  send(text: string): void {
    this.#deliver(Buffer.from(text, 'latin1'));
  }
  onEnd(run: () => void): void {
    this.#ended = run;
  }
  /** Half-closes the connection from the client side. */
  finish(): void {
    this.#ended();
  }
  onClose(): void {}
  onDrain(): void {}
  pause(): void {}
  resume(): void {}
  end(): void {}
  destroy(): void {
    this.closed = true;
  }
}
