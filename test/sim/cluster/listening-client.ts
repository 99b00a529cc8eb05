// A client that receives push messages. It sends its setup commands on each connection, and
// reconnects when the connection closes.

import { encodeCommand } from '../../../src/store/resp/request.js';
import type { SimConnection } from './connection.js';
import type { Actor, SimEvent } from './events.js';
import type { SimHost } from './host.js';
import { PASSWORDS, RESP_PORT } from './node-config.js';
import type { Command } from './operations.js';
import { ReplyReader } from './reply-reader.js';
import type { Simulation } from './simulation.js';

const RECONNECT_MS = 200;
/** Above the numbers of all other clients. */
const FIRST_NUMBER = 10_000;

/** Sends a command, unless the connection has ended. */
export type Send = (command: Command) => void;

/** The handler for one connection. */
export interface Listener {
  /** Commands to send after connecting. */
  readonly setupCommands: readonly Command[];
  /** Called with each reply and message after the reply to AUTH. */
  received(reply: string): void;
}

export class ListeningClient implements Actor {
  readonly number: number;
  alive = true;
  readonly paused = false;
  readonly backlog: SimEvent[] = [];
  readonly #simulation: Simulation;
  readonly #host: SimHost;
  readonly #listen: (send: Send) => Listener;
  #connection: SimConnection | null = null;

  constructor(
    simulation: Simulation,
    number: number,
    host: SimHost,
    listen: (send: Send) => Listener,
  ) {
    this.number = FIRST_NUMBER + number;
    this.#simulation = simulation;
    this.#host = host;
    this.#listen = listen;
  }

  connect(): void {
    const { net } = this.#simulation;
    const to = { host: this.#host.address, port: RESP_PORT };
    const send: Send = (command) => {
      if (!connection.closed) connection.write(encodeCommand([...command]));
    };
    const listener = this.#listen(send);
    const reader = new ReplyReader();
    let isAuthenticated = false;
    const connection = net.of(`10.1.0.${this.number}`, this).connect(to, () => {
      for (const command of [['AUTH', PASSWORDS[0]!], ...listener.setupCommands]) send(command);
    }) as SimConnection;
    this.#connection = connection;
    connection.onData((chunk) => {
      for (const reply of reader.push(chunk)) {
        if (reply.startsWith('-')) connection.destroy();
        if (connection.closed) return;
        if (isAuthenticated) listener.received(reply);
        isAuthenticated = true;
      }
    });
    connection.onClose(() => this.#lost());
  }

  #lost(): void {
    this.#connection = null;
    const { events, rng } = this.#simulation;
    events.schedule(1000 * rng.below(RECONNECT_MS), this, () => this.connect());
  }

  /** True if the connection is also open on the server side. */
  get isConnected(): boolean {
    const server = this.#connection?.other ?? null;
    return server !== null && !server.closed && server.actor.alive;
  }

  close(): void {
    this.alive = false;
    this.#connection?.destroy();
  }
}
