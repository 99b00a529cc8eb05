// A node's listener for connections from helios-proxy (proxy-link.ts).

import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { reasonOf } from '../../../base/errors.js';
import { parseJson } from '../../../base/text/json.js';
import { StoreUnavailableError } from '../../../client/connection/store.js';
import type { Logger } from '../../../observe/logger.js';
import { limitClients } from '../../../platform/network/descriptors.js';
import { listenOn, remoteAddressOf } from '../../../platform/network/net.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { SharedKey } from '../../lists/shared-key.js';
import type { ProxiedClient } from '../proxied-session.js';
import { HELLO_BYTES_MAX, PROXY_IDENTITY, PROXY_TLS } from './proxy-link.js';

export interface ProxyPortOptions {
  readonly key: SharedKey;
  readonly clock: Clock;
  /** Reasons why the node is not ready; empty if it is. */
  readonly unready: () => readonly string[];
  readonly accept: (socket: TLSSocket, client: ProxiedClient) => void;
  readonly log: Logger;
}

const HANDSHAKE_TIMEOUT_MS = 10_000;
const KEY_REFRESH_MS = 2_000;
/** Maximum unauthenticated connections. Beyond this, the oldest is closed. */
const UNAUTHENTICATED_MAX = 200;

export class ProxyPort {
  /** 0 unless it is listening. */
  port = 0;
  readonly #options: ProxyPortOptions;
  readonly #server: Server;
  #keyRefreshTimer: Timer | null = null;
  /** Unauthenticated connections by remote address and port, oldest first. */
  readonly #unauthenticated = new Map<string, Socket>();

  constructor(options: ProxyPortOptions) {
    const { key, log } = options;
    this.#options = options;
    this.#server = createServer({
      ...PROXY_TLS,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
      pskCallback: (_socket, identity) => (identity === PROXY_IDENTITY ? key.bytes : null),
    });
    this.#server.on('connection', (socket: Socket) => this.#trackUnauthenticated(socket));
    limitClients(this.#server);
    this.#server.on('secureConnection', (socket) => this.#readHandshake(socket));
    this.#server.on('tlsClientError', (error) => {
      log.debug('Connection on proxy.port failed', { reason: error.message });
    });
  }

  /** Rejects with the system's error. */
  async listen(at: { host: string; port: number }): Promise<void> {
    this.#keyRefreshTimer = this.#options.clock.every(KEY_REFRESH_MS, () => void this.#readKey());
    void this.#readKey();
    this.port = (await listenOn(this.#server, at)).port;
    this.#server.on('error', ({ message }) => {
      this.#options.log.warn('Listener on proxy.port failed', { reason: message });
    });
  }

  /** Connections that were accepted stay open. */
  close(): void {
    this.#keyRefreshTimer?.cancel();
    this.#server.close();
    this.port = 0;
  }

  async #readKey(): Promise<void> {
    const { key, log } = this.#options;
    await key.refresh().catch((error: unknown) => {
      const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
      log[level]('Failed to read the shared proxy key', { reason: reasonOf(error) });
    });
  }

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
