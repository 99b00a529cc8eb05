// Serves Postfix's persistent policy connections, answering requests in order. Malformed input
// closes the connection, and Postfix then applies its default_action.

import { createServer, type Server, type Socket } from 'node:net';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import { limitClients } from '../../platform/network/descriptors.js';
import { listenOrExplain } from '../../platform/network/listen.js';
import { listenOnPath } from '../../platform/network/local-socket.js';
import { listenOn } from '../../platform/network/net.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { isInNetworks, type Network } from '../address/networks.js';
import { LogLimiter } from '../telemetry/log-limiter.js';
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
  readonly accept: () => ConnectionHandler;
  readonly clock: Clock;
  readonly log: Logger;
}

const REQUEST_TIMEOUT_MS = 10_000;
/** Shutdown grace period, longer than the time budget of a decision. */
const SHUTDOWN_GRACE_MS = 2_500;
/** A client with more unread reply data than this is disconnected. */
const UNREAD_BYTES_MAX = 64 * 1024;
const WARNINGS_PER_CLIENT = { max: 20, windowMs: 60_000 };

export class PolicyListener {
  readonly #options: PolicyListenerOptions;
  readonly #server: Server;
  readonly #isBusyBySocket = new Map<Socket, boolean>();
  readonly #logLimiter = new LogLimiter();
  #isStopping = false;

  constructor(options: PolicyListenerOptions) {
    this.#options = options;
    // Some tools half-close the connection after their request and then wait for the reply.
    const settings = { noDelay: true, keepAlive: true, allowHalfOpen: true };
    this.#server = createServer(settings, (socket) => void this.#serve(socket));
    limitClients(this.#server);
  }

  get connections(): number {
    return this.#isBusyBySocket.size;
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
    for (const [socket, isBusy] of this.#isBusyBySocket) if (!isBusy) socket.destroy();
    await settledWithin(this.#options.clock, closed, SHUTDOWN_GRACE_MS);
    for (const socket of this.#isBusyBySocket.keys()) socket.destroy();
  }

  async #serve(socket: Socket): Promise<void> {
    const from = socket.remoteAddress ?? 'a Unix socket';
    this.#isBusyBySocket.set(socket, false);
    try {
      const { listen, trusted } = this.#options;
      if (typeof listen !== 'string' && !isInNetworks(trusted(), from)) {
        throw new PolicyProtocolError('its address is not in policy.trusted');
      }
      await this.#serveRequests(socket);
    } catch (error) {
      this.#logConnectionError(from, error);
    } finally {
      this.#isBusyBySocket.delete(socket);
      socket.destroySoon();
    }
  }

  async #serveRequests(socket: Socket): Promise<void> {
    const reader = new RequestReader();
    const handler = this.#options.accept();
    let timer: Timer | null = null;
    try {
      for await (const chunk of socket) {
        this.#isBusyBySocket.set(socket, true);
        for (const request of reader.read(chunk as Buffer)) {
          timer?.cancel();
          timer = null;
          socket.write(formatAnswer(await handler.answer(request)), 'latin1');
          if (socket.writableLength > UNREAD_BYTES_MAX)
            throw new PolicyProtocolError('the client is not reading replies');
        }
        this.#isBusyBySocket.set(socket, false);
        if (this.#isStopping) return;
        if (reader.isInside) timer ??= this.#startRequestTimeout(socket);
      }
    } finally {
      timer?.cancel();
    }
    if (reader.isInside)
      throw new PolicyProtocolError('the last request has no empty line at its end');
    await handler.end();
  }

  #startRequestTimeout(socket: Socket): Timer {
    const error = new PolicyProtocolError(
      `a request is still incomplete after ${REQUEST_TIMEOUT_MS / 1_000} s`,
    );
    return this.#options.clock.after(REQUEST_TIMEOUT_MS, () => socket.destroy(error));
  }

  #logConnectionError(from: string, error: unknown): void {
    const { clock, log } = this.#options;
    const reason = reasonOf(error);
    // Postfix may break a connection at any time.
    if (!(error instanceof PolicyProtocolError)) log.debug('Connection lost', { from, reason });
    else if (this.#logLimiter.take(from, WARNINGS_PER_CLIENT, clock.monotonic()) === 0) {
      log.warn('Closed a policy connection without replying', { from, reason });
    }
  }
}
