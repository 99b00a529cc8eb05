// A client of the server in the same process. It sends commands through the code that serves
// connections from outside, so that permissions, limits and the order of commands are the same.

import type { Clock } from '../platform/clock.js';
import type { Connection } from '../platform/net.js';
import type { Login } from '../store/server/client.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { type Argument, CLOSED, Exchange, type RawAnswer, ReplyError } from './exchange.js';
import { OtherShards } from './other-shards.js';

/** Bulk strings are UTF-8 text. */
export type DataReply = string | number | null | readonly DataReply[];

export class DataClient {
  readonly #wire: Wire;
  readonly #exchange: Exchange;
  readonly #others: OtherShards;
  /** Closes when it has all answers. */
  #ending = false;
  readonly login: Login;
  /** The node's `read_level` when this client connected. */
  readonly readLevel: string;

  /** `remote`: `address:port` of whom it works for. */
  constructor(server: RespServer, remote: string, login: Login) {
    this.login = login;
    this.readLevel = server.settings.values.readLevel;
    this.#others = new OtherShards(server);
    this.#wire = new Wire(server.clock, remote, (bytes) => {
      this.#exchange.take(bytes);
      this.#leaveIfDone();
    });
    this.#exchange = new Exchange((bytes) => this.#wire.receive(bytes));
    this.#wire.onClose(() => this.#exchange.end(new ReplyError(CLOSED)));
    server.accept(this.#wire, login);
  }

  get ended(): boolean {
    return this.#exchange.ended;
  }

  /** Runs a command. Rejects with a ReplyError for an error reply. */
  async call(command: string, ...args: readonly Argument[]): Promise<DataReply> {
    return textsOf(await this.#send([command, ...args]));
  }

  /** The same for a command whose reply is one string or nothing. */
  async bytes(command: string, ...args: readonly Argument[]): Promise<Buffer | null> {
    const answer = await this.#send([command, ...args]);
    return Buffer.isBuffer(answer) ? answer : null;
  }

  /** Commands without an answer fail. */
  disconnect(): void {
    this.#wire.leave();
    this.#others.close();
  }

  /** Closes once all commands are answered. */
  end(): void {
    this.#ending = true;
    this.#leaveIfDone();
  }

  async #send(args: readonly Argument[]): Promise<RawAnswer> {
    try {
      return await this.#others.send(args, (words) => this.#exchange.send(words));
    } finally {
      this.#leaveIfDone();
    }
  }

  #leaveIfDone(): void {
    if (this.#ending && this.#exchange.open + this.#others.open === 0) this.disconnect();
  }
}

/** The server's end of the connection. */
class Wire implements Connection {
  readonly remote: string;
  /** Programs expect an address in CLIENT LIST. */
  readonly local = '127.0.0.1:0';
  readonly pendingBytes = 0;
  readonly #clock: Clock;
  readonly #take: (bytes: Buffer) => void;
  #input: Buffer[] = [];
  #paused = false;
  #closed = false;
  #onData: (chunk: Buffer) => void = () => {};
  readonly #onClose: ((error: Error | null) => void)[] = [];

  constructor(clock: Clock, remote: string, take: (bytes: Buffer) => void) {
    this.#clock = clock;
    this.remote = remote;
    this.#take = take;
  }

  /** Bytes for the server. */
  receive(bytes: Buffer): void {
    if (this.#closed) return;
    if (this.#paused || this.#input.length > 0) this.#input.push(bytes);
    else this.#onData(bytes);
  }

  write(data: string | Uint8Array): boolean {
    this.#take(typeof data === 'string' ? Buffer.from(data, 'latin1') : Buffer.from(data));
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
    if (this.#input.length > 0) this.#clock.endOfTurn(() => this.#deliver());
  }

  end(): void {
    this.leave();
  }

  destroy(): void {
    this.leave();
  }

  leave(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#clock.endOfTurn(() => {
      for (const run of this.#onClose) run(null);
    });
  }

  #deliver(): void {
    while (!this.#paused && !this.#closed) {
      const bytes = this.#input.shift();
      if (bytes === undefined) return;
      this.#onData(bytes);
    }
  }
}

function textsOf(answer: RawAnswer): DataReply {
  if (Buffer.isBuffer(answer)) return answer.toString();
  return Array.isArray(answer) ? answer.map(textsOf) : (answer as DataReply);
}
