// Pipelines commands over a RESP connection and matches the replies to them in order.

import RedisParser from 'redis-parser';
import { errorCodeOf } from '../../base/protocol/error-replies.js';
import { encodeCommand } from './request.js';

export type Argument = string | Buffer | number;
export type RawReply = Buffer | string | number | null | readonly RawReply[];
/** Bulk strings are UTF-8 text. */
export type DataReply = string | number | null | readonly DataReply[];

interface PendingCommand {
  readonly resolve: (reply: RawReply) => void;
  readonly reject: (error: Error) => void;
}

/** An error reply of the server; its first word is the code. */
export class ReplyError extends Error {
  // Redis client libraries use the same name.
  override readonly name = 'ReplyError';
  get code(): string {
    return errorCodeOf(this);
  }
}

export const CLOSED = 'CLOSED The server has closed the connection; the outcome is unknown';

export class RespPipeline {
  readonly #write: (bytes: Buffer) => void;
  readonly #parser: RedisParser;
  readonly #pendingCommands: PendingCommand[] = [];
  #closeError: Error | null = null;

  constructor(write: (bytes: Buffer) => void) {
    this.#write = write;
    this.#parser = new RedisParser({
      returnBuffers: true,
      returnReply: (reply: RawReply) => this.#pendingCommands.shift()?.resolve(reply),
      returnError: ({ message }: Error) => this.#onErrorReply(new ReplyError(message)),
      returnFatalError: (error: Error) => this.end(error),
    });
  }

  get ended(): boolean {
    return this.#closeError !== null;
  }

  /** The number of commands awaiting a reply. */
  get open(): number {
    return this.#pendingCommands.length;
  }

  /** Rejects with a ReplyError for an error reply. */
  send(args: readonly Argument[]): Promise<RawReply> {
    return new Promise((resolve, reject) => {
      if (this.#closeError !== null) {
        reject(this.#closeError);
        return;
      }
      this.#pendingCommands.push({ resolve, reject });
      this.#write(encodeCommand(args.map(latin1Of)));
    });
  }

  /** Parses bytes received from the server. */
  receive(bytes: Buffer): void {
    this.#parser.execute(bytes);
  }

  /** Fails all pending and future commands. */
  end(error: Error): void {
    this.#closeError ??= error;
    for (const { reject } of this.#pendingCommands.splice(0)) reject(this.#closeError);
  }

  #onErrorReply(error: Error): void {
    const waiter = this.#pendingCommands.shift();
    // An unsolicited error means that the server refused the connection.
    if (waiter === undefined) this.end(error);
    else waiter.reject(error);
  }
}

export function latin1Of(value: Argument): string {
  if (typeof value === 'number') return String(value);
  const isAscii = typeof value === 'string' && Buffer.byteLength(value) === value.length;
  if (isAscii) return value;
  return (typeof value === 'string' ? Buffer.from(value) : value).latin1Slice();
}

export function decodeReply(reply: RawReply): DataReply {
  if (Buffer.isBuffer(reply)) return reply.toString();
  return Array.isArray(reply) ? reply.map(decodeReply) : (reply as DataReply);
}
