// An in-process client. Its commands take the same path as those of network clients, so the same
// permissions, limits and ordering apply.

import type { Connection } from '../platform/network/net.js';
import type { Clock } from '../platform/time/clock.js';
import {
  type Argument,
  CLOSED,
  type DataReply,
  decodeReply,
  type RawReply,
  ReplyError,
  RespPipeline,
} from '../store/resp/pipeline.js';
import type { Login } from '../store/server/client.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { OtherShards } from './other-shards.js';

export class DataClient {
  readonly #connection: InProcessConnection;
  readonly #pipeline: RespPipeline;
  readonly #otherShards: OtherShards;
  #closeWhenDrained = false;
  readonly login: Login;
  /** The node's `read_level` when this client connected. */
  readonly readLevel: string;

  /** `remote` is the `address:port` of the HTTP client that this client acts for. */
  constructor(server: RespServer, remote: string, login: Login) {
    this.login = login;
    this.readLevel = server.settings.values.readLevel;
    this.#otherShards = new OtherShards(server);
    this.#connection = new InProcessConnection(server.clock, remote, (bytes) => {
      this.#pipeline.receive(bytes);
      this.#closeIfDrained();
    });
    this.#pipeline = new RespPipeline((bytes) => this.#connection.receive(bytes));
    this.#connection.onClose(() => this.#pipeline.end(new ReplyError(CLOSED)));
    server.accept(this.#connection, login);
  }

  get ended(): boolean {
    return this.#pipeline.ended;
  }

  /** Runs a command. Rejects with a ReplyError for an error reply. */
  async call(command: string, ...args: readonly Argument[]): Promise<DataReply> {
    return decodeReply(await this.#send([command, ...args]));
  }

  /** Like `call`, but returns a bulk string reply as raw bytes. */
  async bytes(command: string, ...args: readonly Argument[]): Promise<Buffer | null> {
    const reply = await this.#send([command, ...args]);
    return Buffer.isBuffer(reply) ? reply : null;
  }

  /** Closes immediately. Pending commands fail. */
  disconnect(): void {
    this.#connection.close();
    this.#otherShards.close();
  }

  /** Closes after the last pending reply. */
  end(): void {
    this.#closeWhenDrained = true;
    this.#closeIfDrained();
  }

  async #send(args: readonly Argument[]): Promise<RawReply> {
    try {
      return await this.#otherShards.send(args, (words) => this.#pipeline.send(words));
    } finally {
      this.#closeIfDrained();
    }
  }

  #closeIfDrained(): void {
    if (this.#closeWhenDrained && this.#pipeline.open + this.#otherShards.open === 0)
      this.disconnect();
  }
}

/** The server's end of the connection. */
class InProcessConnection implements Connection {
  readonly remote: string;
  /** A placeholder, because parsers of CLIENT LIST expect an address. */
  readonly local = '127.0.0.1:0';
  readonly isInProcess = true;
  readonly pendingBytes = 0;
  readonly #clock: Clock;
  readonly #onReply: (bytes: Buffer) => void;
  #queuedInput: Buffer[] = [];
  #paused = false;
  #closed = false;
  #onData: (chunk: Buffer) => void = () => {};
  readonly #onClose: ((error: Error | null) => void)[] = [];

  constructor(clock: Clock, remote: string, onReply: (bytes: Buffer) => void) {
    this.#clock = clock;
    this.remote = remote;
    this.#onReply = onReply;
  }

  /** Passes request bytes to the server. */
  receive(bytes: Buffer): void {
    if (this.#closed) return;
    if (this.#paused || this.#queuedInput.length > 0) this.#queuedInput.push(bytes);
    else this.#onData(bytes);
  }

  write(data: string | Uint8Array): boolean {
    this.#onReply(typeof data === 'string' ? Buffer.from(data, 'latin1') : Buffer.from(data));
    return true;
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    for (const buffer of buffers) this.write(buffer);
    return true;
  }

  onData(run: (chunk: Buffer) => void): void {
    this.#onData = run;
  }

  onClose(run: (error: Error | null) => void): void {
    this.#onClose.push(run);
  }

  onDrain(): void {}

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    if (this.#queuedInput.length > 0) this.#clock.endOfTurn(() => this.#deliverQueuedInput());
  }

  end(): void {
    this.close();
  }

  destroy(): void {
    this.close();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#clock.endOfTurn(() => {
      for (const run of this.#onClose) run(null);
    });
  }

  #deliverQueuedInput(): void {
    while (!this.#paused && !this.#closed) {
      const bytes = this.#queuedInput.shift();
      if (bytes === undefined) return;
      this.#onData(bytes);
    }
  }
}
