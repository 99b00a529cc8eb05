// A TLS listener whose certificate can be reloaded without affecting open connections. Handshakes
// are unauthenticated, so their duration and number are limited.

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  createServer as createTlsServer,
  type TLSSocket,
  type Server as TlsServer,
} from 'node:tls';
import { OperationalError } from '../../../base/errors.js';
import { tlsKeyOf } from '../../../platform/crypto/discovery-proof.js';
import { readPem } from '../../../platform/network/credential-files.js';
import { limitClients } from '../../../platform/network/descriptors.js';
import {
  type Connection,
  createTcpServer,
  type ListenAt,
  type Listener,
  listenOn,
  remoteAddressOf,
  SocketConnection,
} from '../../../platform/network/net.js';
import { ClientCertificates } from './client-certificates.js';

export interface TlsFiles {
  /** Names of PEM files; `ca` may be empty. */
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  /** Whether clients must present a certificate signed by `ca`. */
  readonly clientCertificates: 'yes' | 'no' | 'optional';
}

const HANDSHAKE_MS_MAX = 10_000;
/** Maximum concurrent handshakes. Beyond this, the oldest is aborted. */
const HANDSHAKES_MAX = 1000;

interface Handshake {
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
  readonly accept: (secured: TLSSocket) => void;
}

export class TlsPort {
  /** When the certificate expires, ms since 1970. */
  expiresAt = 0;
  /** The fingerprint of the certificate's key. */
  tlsKey = '';
  readonly clientCertificates = new ClientCertificates();
  /** Performs handshakes but does not own the port, so a reload can replace it. */
  #server: TlsServer | null = null;
  /** The HTTP API has its own policy for client certificates. */
  #httpServer: TlsServer | null = null;
  /** A separate TLS server for gRPC, which needs ALPN. The other ports must not offer HTTP/2. */
  #http2Server: TlsServer | null = null;
  /** Pending handshakes, keyed by remote address and local port. */
  readonly #handshakes = new Map<string, Handshake>();

  /** Loads certificates for new handshakes. On E_TLS, the previous certificates stay in use. */
  use(files: TlsFiles, httpClientCertificates = files.clientCertificates): void {
    const { server, expiresAt, tlsKey } = openTls(files);
    const httpFiles = { ...files, clientCertificates: httpClientCertificates };
    const { server: httpServer } = openTls(httpFiles);
    const { server: http2Server } = openTls(httpFiles, 'h2');
    for (const each of [server, httpServer, http2Server]) {
      each.on('secureConnection', (socket) => this.#onHandshakeDone(socket));
    }
    this.#server = server;
    this.#httpServer = httpServer;
    this.#http2Server = http2Server;
    this.expiresAt = expiresAt;
    this.tlsKey = tlsKey;
  }

  /** Like Net.listen. Call use() first. */
  async listen(at: ListenAt, accept: (connection: Connection) => void): Promise<Listener> {
    const server = createTcpServer(at, (socket) => {
      this.#handshake(this.#server!, socket, (secured) => accept(new SocketConnection(secured)));
    });
    const listener = await listenOn(limitClients(server), at);
    const close = (): Promise<void> => {
      for (const { socket: unfinished } of [...this.#handshakes.values()]) unfinished.destroy();
      return listener.close();
    };
    return { ...listener, close };
  }

  /** Does the handshake with an HTTP or gRPC client, and passes the secured socket on. */
  begin(socket: Socket, accept: (secured: TLSSocket) => void, alpn?: 'h2'): void {
    this.#handshake(alpn === 'h2' ? this.#http2Server! : this.#httpServer!, socket, accept);
  }

  #handshake(server: TlsServer, socket: Socket, accept: (secured: TLSSocket) => void): void {
    const ends = connectionKey(socket);
    const timer = setTimeout(() => socket.destroy(), HANDSHAKE_MS_MAX);
    const handshake = { socket, timer, accept };
    this.#handshakes.set(ends, handshake);
    socket.once('close', () => {
      clearTimeout(timer);
      // The client may have reconnected from the same port.
      if (this.#handshakes.get(ends) === handshake) this.#handshakes.delete(ends);
    });
    if (this.#handshakes.size > HANDSHAKES_MAX) {
      const [oldest] = this.#handshakes.values();
      oldest!.socket.destroy();
    }
    server.emit('connection', socket);
  }

  #onHandshakeDone(socket: TLSSocket): void {
    const ends = connectionKey(socket);
    const handshake = this.#handshakes.get(ends);
    clearTimeout(handshake?.timer);
    this.#handshakes.delete(ends);
    // Even if client certificates are optional, an invalid certificate is rejected.
    const certificate = socket.getPeerX509Certificate();
    if ((certificate !== undefined && !socket.authorized) || handshake === undefined) {
      socket.destroy();
      return;
    }
    if (certificate !== undefined) {
      const host = socket.remoteAddress?.replace(/^::ffff:/, '') ?? '';
      socket.once('close', this.clientCertificates.add(host, certificate));
    }
    handshake.accept(socket);
  }
}

/** Includes the local port, because a client can use one source port for two listeners. */
function connectionKey(socket: Socket): string {
  return `${remoteAddressOf(socket)} ${socket.localPort}`;
}

/** Throws E_TLS when the files cannot be used. */
export function openTls(
  files: TlsFiles,
  alpn?: 'h2',
): { server: TlsServer; expiresAt: number; tlsKey: string } {
  const cert = readPem(files.cert);
  const key = readPem(files.key);
  const ca = files.ca === '' ? {} : { ca: readPem(files.ca) };
  try {
    const server = createTlsServer({
      cert,
      key,
      ...ca,
      ALPNProtocols: alpn && [alpn],
      requestCert: files.clientCertificates !== 'no',
      rejectUnauthorized: files.clientCertificates === 'yes',
    });
    const certificate = new X509Certificate(cert);
    return { server, expiresAt: Date.parse(certificate.validTo), tlsKey: tlsKeyOf(certificate) };
  } catch (error) {
    const names = [files.cert, files.key, files.ca].filter((name) => name !== '').join(', ');
    const what = `cannot use ${names}: ${(error as Error).message}`;
    throw new OperationalError('E_TLS', `${what}; expected a certificate and its key, as PEM`);
  }
}
