// Commands and their answers on a connection in the Redis protocol. Answers come in the order of
// the commands.

import RedisParser from 'redis-parser';
import { encodeCommand } from '../store/resp/request.js';

export type Argument = string | Buffer | number;
export type RawAnswer = Buffer | string | number | null | readonly RawAnswer[];

interface Waiter {
  readonly resolve: (answer: RawAnswer) => void;
  readonly reject: (error: Error) => void;
}

/** An error reply of the server; its first word is the code. */
export class ReplyError extends Error {
  // The name that clients of Redis give it.
  override readonly name = 'ReplyError';
  get code(): string {
    return this.message.split(' ', 1)[0]!;
  }
}

export const CLOSED = 'CLOSED The server has closed the connection; the outcome is unknown';

export class Exchange {
  readonly #write: (bytes: Buffer) => void;
  readonly #parser: RedisParser;
  readonly #waiting: Waiter[] = [];
  /** Why there are no more answers. */
  #ended: Error | null = null;

  constructor(write: (bytes: Buffer) => void) {
    this.#write = write;
    this.#parser = new RedisParser({
      returnBuffers: true,
      returnReply: (answer: RawAnswer) => this.#waiting.shift()?.resolve(answer),
      returnError: ({ message }: Error) => this.#refused(new ReplyError(message)),
      returnFatalError: (error: Error) => this.end(error),
    });
  }

  get ended(): boolean {
    return this.#ended !== null;
  }

  /** Commands without an answer. */
  get open(): number {
    return this.#waiting.length;
  }

  /** Rejects with a ReplyError for an error reply. */
  send(args: readonly Argument[]): Promise<RawAnswer> {
    return new Promise((resolve, reject) => {
      if (this.#ended !== null) {
        reject(this.#ended);
        return;
      }
      this.#waiting.push({ resolve, reject });
      this.#write(encodeCommand(args.map(latin1Of)));
    });
  }

  /** Bytes from the server. */
  take(bytes: Buffer): void {
    this.#parser.execute(bytes);
  }

  /** Commands without an answer fail, and so do all that follow. */
  end(error: Error): void {
    this.#ended ??= error;
    for (const { reject } of this.#waiting.splice(0)) reject(this.#ended);
  }

  #refused(error: Error): void {
    const waiter = this.#waiting.shift();
    // The server did not accept the connection.
    if (waiter === undefined) this.end(error);
    else waiter.reject(error);
  }
}

export function latin1Of(value: Argument): string {
  if (typeof value === 'number') return String(value);
  return (typeof value === 'string' ? Buffer.from(value) : value).latin1Slice();
}
