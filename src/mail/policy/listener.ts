// Serves Postfix's persistent policy connections, answering requests in order. Malformed input
// closes the connection, and Postfix then applies its default_action.

import { createServer, type Server, type Socket } from 'node:net';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import { listenOrExplain } from '../../platform/listen.js';
import { listenOnPath } from '../../platform/local-socket.js';
import { listenOn } from '../../platform/net.js';
import { isInNetworks, type Network } from '../address/networks.js';
import { LocalLimiter } from '../limits/local-limiter.js';
import {
  formatAnswer,
  PolicyProtocolError,
  type PolicyRequest,
  RequestReader,
} from './protocol.js';
import type { PolicyAddress } from './settings.js';

/** Neither function rejects. */
export interface ConnectionHandler {
  /** Resolves with the action. */
  readonly answer: (request: PolicyRequest) => Promise<string>;
  /** Postfix has closed the connection cleanly, between two requests. */
  readonly end: () => Promise<void>;
}

export interface PolicyListenerOptions {
  readonly listen: PolicyAddress;
  /** Networks that may connect. Not checked on a Unix socket. */
  readonly trusted: () => readonly Network[];
  /** Called once for each connection. */
  readonly accept: () => ConnectionHandler;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Timeout for receiving a request after its first byte. */
const REQUEST_MS = 10_000;
/** Shutdown grace period, longer than the time budget of a decision. */
const STOP_MS = 2_500;
/** A client with more unread reply data than this is disconnected. */
const UNREAD_BYTES_MAX = 64 * 1024;
/** Rate limit of warnings per client address. */
const LINES = { max: 20, windowMs: 60_000 };

export class PolicyListener {
  readonly #options: PolicyListenerOptions;
  readonly #server: Server;
  /** Open sockets, mapped to whether a request is in progress. */
  readonly #sockets = new Map<Socket, boolean>();
  readonly #logged = new LocalLimiter();
  #isStopping = false;

  constructor(options: PolicyListenerOptions) {
    this.#options = options;
    // Some tools half-close the connection after their request and then wait for the reply.
    const settings = { noDelay: true, keepAlive: true, allowHalfOpen: true };
    this.#server = createServer(settings, (socket) => void this.#serve(socket));
  }

  get connections(): number {
    return this.#sockets.size;
  }

  /** 0 for a Unix socket. */
  get port(): number {
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : 0;
  }

  /** Rejects with E_LISTEN. */
  async listen(): Promise<void> {
    const { listen } = this.#options;
    if (typeof listen === 'string') await listenOnPath(this.#server, listen);
    else await listenOrExplain(listen, 'policy.listen', (at) => listenOn(this.#server, at));
    this.#server.on('error', (error) => {
      this.#options.log.warn('A connection was not accepted', { reason: reasonOf(error) });
    });
  }

  /** Answers pending requests before closing. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const [socket, isBusy] of this.#sockets) if (!isBusy) socket.destroy();
    await settledWithin(this.#options.clock, closed, STOP_MS);
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  async #serve(socket: Socket): Promise<void> {
    const from = socket.remoteAddress ?? 'a Unix socket';
    this.#sockets.set(socket, false);
    try {
      const { listen, trusted } = this.#options;
      if (typeof listen !== 'string' && !isInNetworks(trusted(), from)) {
        throw new PolicyProtocolError('its address is not in policy.trusted');
      }
      await this.#serveRequests(socket);
    } catch (error) {
      this.#report(from, error);
    } finally {
      this.#sockets.delete(socket);
      socket.destroySoon();
    }
  }

  async #serveRequests(socket: Socket): Promise<void> {
    const reader = new RequestReader();
    const handler = this.#options.accept();
    let timer: Timer | null = null;
    try {
      for await (const chunk of socket) {
        this.#sockets.set(socket, true);
        for (const request of reader.read(chunk as Buffer)) {
          timer?.cancel();
          timer = null;
          socket.write(formatAnswer(await handler.answer(request)), 'latin1');
          if (socket.writableLength > UNREAD_BYTES_MAX)
            throw new PolicyProtocolError('the client is not reading replies');
        }
        this.#sockets.set(socket, false);
        if (this.#isStopping) return;
        if (reader.isInside) timer ??= this.#endLater(socket);
      }
    } finally {
      timer?.cancel();
    }
    if (reader.isInside)
      throw new PolicyProtocolError('the last request has no empty line at its end');
    await handler.end();
  }

  #endLater(socket: Socket): Timer {
    const error = new PolicyProtocolError(
      `a request is still incomplete after ${REQUEST_MS / 1_000} s`,
    );
    return this.#options.clock.after(REQUEST_MS, () => socket.destroy(error));
  }

  #report(from: string, error: unknown): void {
    const { clock, log } = this.#options;
    const reason = reasonOf(error);
    // Postfix may break a connection at any time.
    if (!(error instanceof PolicyProtocolError)) log.debug('Connection lost', { from, reason });
    else if (this.#logged.take(from, LINES, clock.monotonic()) === 0) {
      log.warn('Closed a policy connection without replying', { from, reason });
    }
  }
}
