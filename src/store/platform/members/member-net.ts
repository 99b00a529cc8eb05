// Mutual TLS 1.3 between members. This layer only reports the peer's key; the caller decides
// whether to trust it.

import { constants } from 'node:crypto';
import { createServer as createTcpServer, type Socket } from 'node:net';
import { setImmediate as afterPoll } from 'node:timers/promises';
import {
  connect as connectTls,
  createSecureContext,
  createServer,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import { reservedDescriptors } from '../../../platform/network/descriptors.js';
import {
  type Connection,
  endpoint,
  type ListenAt,
  type Listener,
  listenOn,
  remoteAddressOf,
  SocketConnection,
} from '../../../platform/network/net.js';
import type { LivenessThread } from './liveness.js';
import { WorkerLiveness } from './liveness-thread.js';
import { fingerprintOf, type LinkIdentity } from './member-keys.js';

/** The peer's identity as established by the TLS handshake. */
export interface LinkProof {
  /** Fingerprint of the peer's key. */
  readonly key: string;
  /** True if the configured CA issued the peer's certificate. */
  readonly certified: boolean;
  /** True if the CA check failed because a certificate of the chain has expired. */
  readonly hasExpired?: boolean;
  /** A channel binding: secret keying material unique to this connection. */
  readonly binding: string;
}

export interface MemberListenAt extends Pick<ListenAt, 'host' | 'port'> {
  /** Called when a handshake fails, with the peer's address. */
  readonly failed: (remote: string, reason: string) => void;
}

export interface MemberNet {
  /** How many of the reserved descriptors each stage of the handshake (TLS, hello) may hold. */
  readonly handshakesMax?: number;
  /** Rejects with the system's error (EADDRINUSE, EACCES, ...). */
  listen(
    at: MemberListenAt,
    accept: (connection: Connection, proof: LinkProof) => void,
  ): Promise<Listener>;
  /** Calls `opened` when both ends have proven their keys. Errors are reported by onClose. */
  connect(to: { host: string; port: number }, opened: (proof: LinkProof) => void): Connection;
  /** New connections use this identity; open ones stay as they are. */
  identify(identity: LinkIdentity): void;
  /** Starts the liveness thread (liveness.ts). `failed` is called if it crashes. */
  startLiveness(tickMs: number, failed: (error: Error) => void): LivenessThread;
}

const HANDSHAKE_MS_MAX = 5000;
/** Maximum concurrent handshakes. Beyond this, the oldest is aborted. */
const HANDSHAKES_MAX = 128;
/** A member sends less than this before it gets a reply. */
const CLIENT_HELLO_BYTES_MAX = 2 ** 14;
const BINDING_LABEL = 'EXPORTER-helios-member';
const BINDING_BYTES = 32;

/** Maximum size of one TLS write. */
const CHUNK_BYTES = 2 ** 18;
/** Queued writes need new buffers, which stay below malloc's mmap threshold at this size. */
const QUEUED_CHUNK_BYTES = 120 * 1024;

/**
 * A TLS socket concatenates all queued buffers before encrypting, which is slow and doubles the
 * memory of large values. This class coalesces small buffers itself and splits large buffers.
 */
class MemberConnection extends SocketConnection {
  /** Reusable whenever no write is pending. */
  #coalesceBuffer: Buffer | null = null;

  constructor(socket: TLSSocket, remote?: string) {
    super(socket, remote);
    Object.assign(socket, { _writev: null });
  }

  override writev(buffers: readonly Uint8Array[]): boolean {
    if (buffers.length === 1 && buffers[0]!.length <= CHUNK_BYTES) return this.write(buffers[0]!);
    let group: Uint8Array[] = [];
    let bytes = 0;
    for (const buffer of buffers) {
      for (let at = 0; at < buffer.length; at += CHUNK_BYTES) {
        const piece = buffer.length > CHUNK_BYTES ? buffer.subarray(at, at + CHUNK_BYTES) : buffer;
        const limit = this.pendingBytes === 0 ? CHUNK_BYTES : QUEUED_CHUNK_BYTES;
        if (bytes > 0 && bytes + piece.length > limit) {
          this.write(this.#coalesce(group, bytes));
          group = [];
          bytes = 0;
        }
        group.push(piece);
        bytes += piece.length;
      }
    }
    return bytes === 0 || this.write(this.#coalesce(group, bytes));
  }

  #coalesce(group: readonly Uint8Array[], bytes: number): Uint8Array {
    if (group.length === 1) return group[0]!;
    if (this.pendingBytes > 0) return Buffer.concat(group, bytes);
    this.#coalesceBuffer ??= Buffer.allocUnsafeSlow(CHUNK_BYTES);
    let at = 0;
    for (const buffer of group) {
      this.#coalesceBuffer.set(buffer, at);
      at += buffer.length;
    }
    return this.#coalesceBuffer.subarray(0, bytes);
  }
}

/**
 * Whether the peer had already closed a connection when it was accepted. Its input stays readable.
 * While a member is paused, each attempt to reach it stays in its accept queue. Their handshakes
 * would delay the live connections behind them by several milliseconds each.
 */
async function isAbandoned(socket: Socket): Promise<boolean> {
  const chunks: Buffer[] = [];
  const collect = (chunk: Buffer): void => {
    chunks.push(chunk);
    if (socket.bytesRead > CLIENT_HELLO_BYTES_MAX) socket.pause();
  };
  socket.on('data', collect).on('error', () => {});
  // The event loop reports the connection, its data and its end in three consecutive polls.
  for (let polls = 0; polls < 3; polls++) await afterPoll();
  if (!socket.readable) return true;
  socket.pause().off('data', collect).unshift(Buffer.concat(chunks));
  return false;
}

export class TlsMemberNet implements MemberNet {
  #identity: LinkIdentity;
  /** The TLS context for outgoing connections, created on first use. */
  #clientContext: SecureContext | null = null;
  readonly #servers = new Set<{ setSecureContext(options: object): void }>();
  #liveness: WorkerLiveness | null = null;

  constructor(identity: LinkIdentity) {
    this.#identity = identity;
  }

  get handshakesMax(): number {
    return Math.min(HANDSHAKES_MAX, reservedDescriptors() / 4);
  }

  identify(identity: LinkIdentity): void {
    // Throws before anything changes if the key cannot be used.
    this.#clientContext = createSecureContext(tlsOptionsOf(identity));
    this.#identity = identity;
    for (const server of this.#servers) server.setSecureContext(tlsOptionsOf(identity));
    this.#liveness?.identify(identity);
  }

  async listen(
    { failed, ...at }: MemberListenAt,
    accept: (connection: Connection, proof: LinkProof) => void,
  ): Promise<Listener> {
    const server = createServer({
      ...tlsOptionsOf(this.#identity),
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: HANDSHAKE_MS_MAX,
    });
    const handshakes = new Map<string, Socket>();
    const tcpServer = createTcpServer({ noDelay: true, keepAlive: true }, async (socket) => {
      const [oldest] = handshakes;
      if (handshakes.size >= this.handshakesMax) {
        handshakes.delete(oldest![0]);
        oldest![1].destroy();
      }
      const remote = remoteAddressOf(socket);
      handshakes.set(remote, socket);
      // By the time this socket closes, a new connection may have reused its address.
      socket.once('close', () => {
        if (handshakes.get(remote) === socket) handshakes.delete(remote);
      });
      if (await isAbandoned(socket)) socket.destroy();
      else server.emit('connection', socket);
    });
    server.on('tlsClientError', (error, socket) => {
      // Ignore peers that have already disconnected, such as stopping members and port probes.
      if (socket.remoteAddress === undefined) return;
      // Prefer `reason`, because OpenSSL's full message includes source locations.
      const { reason = error.message } = error as Error & { readonly reason?: string };
      failed(remoteAddressOf(socket), reason);
    });
    server.on('secureConnection', (socket) => {
      const connection = new MemberConnection(socket);
      handshakes.delete(connection.remote);
      const proof = this.#proofOf(socket);
      if (proof !== null) {
        accept(connection, proof);
        return;
      }
      failed(connection.remote, 'no certificate');
      connection.destroy();
    });
    const listener = await listenOn(tcpServer, at);
    this.#servers.add(server);
    const close = (): Promise<void> => {
      // The listener waits for all of its sockets, but the caller closes only the accepted ones.
      for (const socket of handshakes.values()) socket.destroy();
      return listener.close();
    };
    return { ...listener, close };
  }

  connect(to: { host: string; port: number }, opened: (proof: LinkProof) => void): Connection {
    this.#clientContext ??= createSecureContext(tlsOptionsOf(this.#identity));
    const socket = connectTls({
      host: to.host,
      port: to.port,
      secureContext: this.#clientContext,
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true);
    const connection = new MemberConnection(socket, endpoint(to.host, to.port));
    socket.once('secureConnect', () => {
      const proof = this.#proofOf(socket);
      if (proof === null) connection.destroy();
      else opened(proof);
    });
    return connection;
  }

  startLiveness(tickMs: number, failed: (error: Error) => void): LivenessThread {
    this.#liveness = new WorkerLiveness(tickMs, this.#identity, failed);
    return this.#liveness;
  }

  /** Returns null if the peer sent no certificate or resumed an earlier session. */
  #proofOf(socket: TLSSocket): LinkProof | null {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined || socket.isSessionReused()) return null;
    return {
      key: fingerprintOf(certificate.publicKey),
      certified: this.#identity.authorities !== '' && socket.authorized,
      hasExpired:
        this.#identity.authorities !== '' &&
        String(socket.authorizationError) === 'CERT_HAS_EXPIRED',
      binding: socket
        .exportKeyingMaterial(BINDING_BYTES, BINDING_LABEL, Buffer.alloc(0))
        .toString('hex'),
    };
  }
}

function tlsOptionsOf({ key, authorities }: LinkIdentity): object {
  return {
    key,
    cert: key,
    minVersion: 'TLSv1.3',
    secureOptions: constants.SSL_OP_NO_TICKET,
    // An empty list skips loading the public root CAs, which takes a tenth of start-up time.
    ca: authorities === '' ? [] : authorities,
  };
}
