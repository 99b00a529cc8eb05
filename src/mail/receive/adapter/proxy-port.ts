// A node's listener for connections from helios-proxy (proxy-link.ts). It is open only while a
// proxy runs.

import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { singleFlight } from '../../../base/async/single-flight.js';
import { reasonOf } from '../../../base/errors.js';
import { parseJson } from '../../../base/text/json.js';
import { StoreUnavailableError } from '../../../client/connection/store.js';
import type { Logger } from '../../../observe/logger.js';
import { limitClients } from '../../../platform/network/descriptors.js';
import { listenOrExplain, withIpv4Fallback } from '../../../platform/network/listen.js';
import { listenOn, remoteAddressOf } from '../../../platform/network/net.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { ProxiedClient } from '../proxied-session.js';
import { HELLO_BYTES_MAX, PROXY_PORT_PROBLEM, PROXY_TLS } from './proxy-link.js';
import { POLL_MS, type ProxyPresence } from './proxy-presence.js';

export interface ProxyPortOptions {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  readonly presence: ProxyPresence;
  /** Called when the port has opened or closed. */
  readonly onChange: () => void;
  readonly clock: Clock;
  /** Reasons why the node is not ready; empty if it is. */
  readonly unready: () => readonly string[];
  readonly accept: (socket: TLSSocket, client: ProxiedClient) => void;
  readonly log: Logger;
}

const HANDSHAKE_TIMEOUT_MS = 10_000;
/** Maximum unauthenticated connections. Beyond this, the oldest is closed. */
const UNAUTHENTICATED_MAX = 200;

export class ProxyPort {
  /** 0 unless it is listening. */
  port = 0;
  readonly #options: ProxyPortOptions;
  readonly #server: Server;
  /** Null unless started. */
  #timer: Timer | null = null;
  /** Why the port cannot be opened; empty if it can. */
  problem = '';
  /** Unauthenticated connections by remote address and port, oldest first. */
  readonly #unauthenticated = new Map<string, Socket>();

  constructor(options: ProxyPortOptions) {
    const { presence, log } = options;
    this.#options = options;
    this.#server = createServer({
      ...PROXY_TLS,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      pskCallback: (_socket, identity) => presence.keyOf(identity),
    });
    this.#server.on('connection', (socket: Socket) => this.#trackUnauthenticated(socket));
    limitClients(this.#server);
    this.#server.on('secureConnection', (socket) => this.#readHandshake(socket));
    this.#server.on('tlsClientError', (error) => {
      log.debug('Connection on proxy.port failed', { reason: error.message });
    });
    this.#server.on('error', ({ message }) => {
      if (this.port !== 0) log.warn('Listener on proxy.port failed', { reason: message });
    });
  }

  /** Opens the port at once if a proxy runs, and then rejects with E_LISTEN if it cannot. */
  async start(): Promise<void> {
    this.#timer = this.#options.clock.every(POLL_MS, () => {
      this.#followProxies().catch((error: unknown) => {
        const what = `${PROXY_PORT_PROBLEM}: ${reasonOf(error)}`;
        if (what !== this.problem) this.#options.log.error('Needs attention', { what });
        this.problem = what;
      });
    });
    await this.#followProxies();
  }

  /** Connections that were accepted stay open. */
  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#stopListening();
  }

  #stopListening(): void {
    this.#server.close();
    this.port = 0;
  }

  readonly #followProxies = singleFlight(async () => {
    const { host, port, presence, onChange, log } = this.#options;
    await presence.poll().catch((error: unknown) => {
      const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
      log[level]('Failed to read the shared proxy key', { reason: reasonOf(error) });
    });
    if (!presence.isRunning) this.problem = '';
    if (this.#timer === null || presence.isRunning === (this.port !== 0)) return;
    if (presence.isRunning) {
      const listener = await listenOrExplain(withIpv4Fallback(host, port), 'helios-proxy', (at) =>
        listenOn(this.#server, at),
      );
      this.port = listener.port;
      this.problem = '';
    }
    if (this.#timer === null || !presence.isRunning) this.#stopListening();
    if (this.port === 0) log.info('Closed proxy.port');
    else log.info('Opened proxy.port', { port: this.port });
    onChange();
  });

  #trackUnauthenticated(socket: Socket): void {
    const name = remoteAddressOf(socket);
    this.#unauthenticated.set(name, socket);
    socket.once('close', () => this.#unauthenticated.delete(name));
    const [oldest] = this.#unauthenticated.values();
    if (this.#unauthenticated.size > UNAUTHENTICATED_MAX) oldest?.destroy();
  }

  /** Reads the handshake line. The proxy sends nothing more until it gets the greeting. */
  #readHandshake(socket: TLSSocket): void {
    this.#unauthenticated.delete(remoteAddressOf(socket));
    this.#options.presence.noteProxy();
    let text = '';
    const read = (chunk: Buffer): void => {
      text += chunk.toString('latin1');
      if (!text.endsWith('\n') && text.length <= HELLO_BYTES_MAX) return;
      socket.off('data', read);
      socket.pause();
      socket.setTimeout(0);
      socket.off('timeout', end);
      this.#beginSession(socket, Buffer.from(text, 'latin1').toString());
    };
    const end = (): void => {
      socket.destroy();
    };
    socket.setTimeout(HANDSHAKE_TIMEOUT_MS, end);
    socket.on('error', end);
    socket.on('data', read);
  }

  #beginSession(socket: TLSSocket, text: string): void {
    const hello = parseHandshake(text);
    if (hello === null) {
      this.#options.log.warn('Invalid handshake from a proxy', { line: text.slice(0, 200) });
      socket.destroy();
      return;
    }
    const [reason] = hello.isCheck ? this.#options.unready() : [];
    if (reason === undefined) {
      this.#options.accept(socket, hello);
    } else {
      socket.end(`421 4.3.2 ${reason}\r\n`);
      socket.resume();
    }
  }
}

function parseHandshake(text: string): ProxiedClient | null {
  const value = parseJson(text) as Partial<ProxiedClient> | null | undefined;
  const { session, address, purpose, user, account } = value ?? {};
  const words = [session, address, purpose, user, account].every(
    (word) => typeof word === 'string',
  );
  const { connection, port, loginAt, messages, repeated } = value ?? {};
  const numbers = [connection, port, loginAt, messages, repeated].every(Number.isSafeInteger);
  const flags = [value?.tls, value?.isCounted, value?.isCheck].every(
    (flag) => typeof flag === 'boolean',
  );
  return words && numbers && flags ? (value as ProxiedClient) : null;
}
