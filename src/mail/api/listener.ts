// The port of the sending API. Like an SMTP port, it takes PROXY headers from smtp.proxy_from, and
// serves clients with and without TLS. The API decides whether a client may do without.

import { isIP, type Socket } from 'node:net';
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { splitHostPort } from '../../base/addresses/host-port.js';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { reasonOf } from '../../base/errors.js';
import {
  type HttpListener,
  type HttpRequest,
  type HttpResponse,
  listenHttp,
} from '../../platform/http/http.js';
import { listenOrExplain, withIpv4Fallback } from '../../platform/network/listen.js';
import { remoteAddressOf } from '../../platform/network/net.js';
import { Balancers, UNKNOWN_CLIENT } from '../address/balancers.js';
import { receiveProxyHeader } from '../receive/adapter/balanced-sockets.js';
import type { Reception, ReceptionOptions } from '../receive/reception.js';
import type { ApiOrigin } from './client.js';
import { ConnectionPool } from './connection-pool.js';
import type { SendingApi } from './sending-api.js';

/** What the listener derives from the configuration, again after each reload. */
interface PortSettings {
  readonly source: ReceptionOptions;
  readonly secureContext: SecureContext | null;
  readonly balancers: Balancers;
  readonly proxies: Balancers;
}

/** The first byte of a TLS handshake. No HTTP request begins with it. */
const TLS_HANDSHAKE = 0x16;
const FIRST_BYTE_MS_MAX = 10_000;
/** Enough for 25 MB at 1 Mbit/s. */
const REQUEST_MS_MAX = 300_000;
/** The large bodies in memory may fill this many messages of the largest size. */
const LARGE_BODIES_MAX = 2;
const NO_HEADER = 'HTTP/1.1 400 Expected a PROXY protocol header\r\nConnection: close\r\n\r\n';

export class ApiListener {
  readonly #reception: Reception;
  readonly #api: SendingApi;
  /** Connections without a valid key never displace those with one. */
  readonly #anonymous = new ConnectionPool();
  readonly #loggedIn = new ConnectionPool();
  /** By the address and port of the TCP peer. `address` comes from the PROXY header, if any. */
  readonly #peers = new Map<string, { readonly socket: Socket; readonly address: string }>();
  #cachedSettings: PortSettings | null = null;
  #http: HttpListener | null = null;
  /** 0 until bound. */
  port = 0;

  constructor(reception: Reception, api: SendingApi) {
    this.#reception = reception;
    this.#api = api;
  }

  /** The number of open connections. */
  get active(): number {
    return this.#anonymous.sockets.size + this.#loggedIn.sockets.size;
  }

  /** Rejects with E_LISTEN. After stop(), it binds the same port again. */
  async listen(): Promise<void> {
    const { config, log } = this.#reception.options;
    if (config.apiPort === null) return;
    const options = {
      connectionsMax: Number.POSITIVE_INFINITY,
      bodyBytesMax: LARGE_BODIES_MAX * config.maxMessageBytes,
      requestMsMax: REQUEST_MS_MAX,
      tls: { begin: this.#begin },
      onError: (error: unknown) => log.error('API request failed', { reason: reasonOf(error) }),
    };
    const endpoint = withIpv4Fallback(config.apiHost, this.port || config.apiPort);
    this.#http = await listenOrExplain(endpoint, 'smtp.api.port', (at) =>
      listenHttp({ ...at, ...options }, (request) => this.#answer(request)),
    );
    this.port = this.#http.port;
  }

  /** Accepts no new connections. Current requests may finish within `drainMs`. */
  async stop(drainMs: number): Promise<void> {
    const closed = this.#http?.close(drainMs);
    this.#http = null;
    for (const socket of this.#anonymous.sockets) socket.destroy();
    await closed;
  }

  get #settings(): PortSettings {
    const source = this.#reception.options;
    if (this.#cachedSettings?.source === source) return this.#cachedSettings;
    this.#cachedSettings = {
      source,
      secureContext: source.tls && createSecureContext({ ...source.tls, minVersion: 'TLSv1.2' }),
      balancers: new Balancers(source.config.proxyFrom),
      proxies: new Balancers(source.config.apiProxies),
    };
    return this.#cachedSettings;
  }

  readonly #begin = (socket: Socket, accept: (ready: Socket) => void): void => {
    const { balancers, proxies, source } = this.#settings;
    const remote = remoteAddressOf(socket);
    const peer = socket.remoteAddress ?? UNKNOWN_CLIENT;
    const timer = source.clock.after(FIRST_BYTE_MS_MAX, () => socket.destroy());
    const admit = (address: string): void => {
      this.#peers.set(remote, { socket, address: canonicalIp(address) });
      this.#anonymous.add(socket, address, source.config.maxClients);
    };
    const serve = (): void =>
      onFirstByte(socket, (byte) => {
        timer.cancel();
        const { secureContext } = this.#settings;
        if (byte !== TLS_HANDSHAKE) accept(socket);
        else if (secureContext === null) socket.destroy();
        else accept(new TLSSocket(socket, { isServer: true, secureContext }));
      });
    socket.once('close', () => {
      timer.cancel();
      this.#anonymous.delete(socket);
      this.#loggedIn.delete(socket);
      if (this.#peers.get(remote)?.socket === socket) this.#peers.delete(remote);
    });
    admit(peer);
    if (!balancers.sendsHeader(peer) || proxies.sendsHeader(peer)) {
      serve();
      return;
    }
    receiveProxyHeader(socket, NO_HEADER, (header) => {
      if (header === null) return;
      admit(header.origin?.address ?? balancers.unidentifiedClientOf(peer));
      serve();
    });
  };

  async #answer(request: HttpRequest): Promise<HttpResponse> {
    const { connection } = request;
    const peer = this.#peers.get(connection.remote);
    const origin = this.#originOf(request, peer?.address ?? UNKNOWN_CLIENT);
    const response = await this.#api.answer(request, origin, () => {
      if (peer === undefined || !this.#anonymous.sockets.has(peer.socket)) return;
      this.#anonymous.delete(peer.socket);
      this.#loggedIn.add(peer.socket, origin.address, this.#reception.options.config.maxClients);
    });
    // Node discards a body that nobody has begun to read, but not the rest of an abandoned one.
    const isChunked = request.header('content-length') === undefined;
    const isAbandoned = response.status === 408 || (response.status === 413 && isChunked);
    if (this.#http !== null && !isAbandoned) return response;
    return { ...response, headers: { ...response.headers, connection: 'close' } };
  }

  /** Each reverse proxy appends its own client, so only the end of the list can be trusted. */
  #originOf(request: HttpRequest, peer: string): ApiOrigin {
    const { proxies } = this.#settings;
    const { encrypted } = request.connection;
    if (!proxies.sendsHeader(peer)) return { address: peer, isSecure: encrypted };
    const hops = (request.header('x-forwarded-for') ?? '').split(',').map((hop) => {
      const host = isIP(hop.trim()) === 0 ? splitHostPort(hop.trim()).host : hop.trim();
      return isIP(host) === 0 ? UNKNOWN_CLIENT : canonicalIp(host);
    });
    const scheme = request.header('x-forwarded-proto')?.split(',').at(-1)?.trim();
    return {
      address: hops.findLast((hop) => !proxies.sendsHeader(hop)) ?? hops.at(-1)!,
      isSecure: scheme === undefined ? encrypted : scheme.toLowerCase() === 'https',
    };
  }
}

/** Leaves the byte in the socket. */
function onFirstByte(socket: Socket, done: (byte: number) => void): void {
  socket.once('readable', () => {
    const bytes = socket.read() as Buffer | null;
    if (bytes === null) return void socket.destroy();
    socket.unshift(bytes);
    done(bytes[0]!);
  });
}
