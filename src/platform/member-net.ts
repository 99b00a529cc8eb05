// Connections between members: TLS 1.3 in which both ends show a certificate. Nothing is decided
// here by what the certificates say; the caller is told which key the other end has, and decides.

import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  connect as connectTls,
  createSecureContext,
  createServer,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import type { LivenessThread } from './liveness.js';
import { WorkerLiveness } from './liveness-thread.js';
import { fingerprintOf, type LinkIdentity } from './member-keys.js';
import {
  type Connection,
  endpoint,
  type ListenAt,
  type Listener,
  listenOn,
  remoteOf,
  SocketConnection,
} from './net.js';

/** What the other end of a connection has proven before any data was exchanged. */
export interface LinkProof {
  /** Fingerprint of the key it holds. */
  readonly key: string;
  /** Its certificate was issued by the configured authority. */
  readonly certified: boolean;
  /** Known to the two ends of this connection only, and different for each connection. */
  readonly binding: string;
}

export interface MemberListenAt extends Pick<ListenAt, 'host' | 'port'> {
  /** A connection ended during its handshake; `remote` is its address. */
  readonly failed: (remote: string, reason: string) => void;
}

export interface MemberNet {
  /** Rejects with the system's error (EADDRINUSE, EACCES, ...). */
  listen(
    at: MemberListenAt,
    accept: (connection: Connection, proof: LinkProof) => void,
  ): Promise<Listener>;
  /** Calls `opened` when both ends have proven their keys. Errors are reported by onClose. */
  connect(to: { host: string; port: number }, opened: (proof: LinkProof) => void): Connection;
  /** New connections use this identity; open ones stay as they are. */
  identify(identity: LinkIdentity): void;
  /** See liveness.ts. `failed`: the thread has ended because of an error. */
  startLiveness(tickMs: number, failed: (error: Error) => void): LivenessThread;
}

const HANDSHAKE_MS_MAX = 5000;
/** Handshakes under way at a time. Above that the oldest is ended. */
const HANDSHAKES_MAX = 128;
const BINDING_LABEL = 'EXPORTER-helios-member';
const BINDING_BYTES = 32;

/** Bytes that are encrypted at a time. */
const PIECE_BYTES = 2 ** 18;
/** Behind a pending write, joining takes new memory. Larger blocks would be mapped each time. */
const QUEUED_JOIN_BYTES = 120 * 1024;

/**
 * A socket with TLS copies all buffers that wait to one before it encrypts them. With a large value
 * this takes long and twice the memory. So small buffers are joined here, and large ones are
 * written in pieces, one after the other.
 */
class MemberConnection extends SocketConnection {
  /** Memory for joining buffers. It is free whenever no write is pending. */
  #scratch: Buffer | null = null;

  constructor(socket: TLSSocket, remote?: string) {
    super(socket, remote);
    Object.assign(socket, { _writev: null });
  }

  override writev(buffers: readonly Uint8Array[]): boolean {
    let group: Uint8Array[] = [];
    let bytes = 0;
    for (const buffer of buffers) {
      for (let at = 0; at < buffer.length; at += PIECE_BYTES) {
        const piece = buffer.length > PIECE_BYTES ? buffer.subarray(at, at + PIECE_BYTES) : buffer;
        const limit = this.pendingBytes === 0 ? PIECE_BYTES : QUEUED_JOIN_BYTES;
        if (bytes > 0 && bytes + piece.length > limit) {
          this.write(this.#join(group, bytes));
          group = [];
          bytes = 0;
        }
        group.push(piece);
        bytes += piece.length;
      }
    }
    return bytes === 0 || this.write(this.#join(group, bytes));
  }

  #join(group: readonly Uint8Array[], bytes: number): Uint8Array {
    if (group.length === 1) return group[0]!;
    if (this.pendingBytes > 0) return Buffer.concat(group, bytes);
    this.#scratch ??= Buffer.allocUnsafeSlow(PIECE_BYTES);
    let at = 0;
    for (const buffer of group) {
      this.#scratch.set(buffer, at);
      at += buffer.length;
    }
    return this.#scratch.subarray(0, bytes);
  }
}

export class TlsMemberNet implements MemberNet {
  #identity: LinkIdentity;
  /** Of the connections that this member opens; null before the first. */
  #context: SecureContext | null = null;
  readonly #servers = new Set<{ setSecureContext(options: object): void }>();
  #liveness: WorkerLiveness | null = null;

  constructor(identity: LinkIdentity) {
    this.#identity = identity;
  }

  identify(identity: LinkIdentity): void {
    // Throws before anything changes if the key cannot be used.
    this.#context = createSecureContext(contextOf(identity));
    this.#identity = identity;
    for (const server of this.#servers) server.setSecureContext(contextOf(identity));
    this.#liveness?.identify(identity);
  }

  async listen(
    { failed, ...at }: MemberListenAt,
    accept: (connection: Connection, proof: LinkProof) => void,
  ): Promise<Listener> {
    const server = createServer({
      ...contextOf(this.#identity),
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: HANDSHAKE_MS_MAX,
      noDelay: true,
      keepAlive: true,
    });
    const shaking = new Map<string, Socket>();
    server.on('connection', (socket) => {
      const [oldest] = shaking;
      if (shaking.size >= HANDSHAKES_MAX) {
        shaking.delete(oldest![0]);
        oldest![1].destroy();
      }
      const remote = remoteOf(socket);
      shaking.set(remote, socket);
      // After an error only this socket knows the address, and another one may have it by then.
      socket.once('close', () => {
        if (shaking.get(remote) === socket) shaking.delete(remote);
      });
    });
    server.on('tlsClientError', (error, socket) => {
      // Whoever has left has no address any more, as a member that stops or a check of the port.
      if (socket.remoteAddress === undefined) return;
      // OpenSSL's message has places in its source code too.
      const { reason = error.message } = error as Error & { readonly reason?: string };
      failed(remoteOf(socket), reason);
    });
    server.on('secureConnection', (socket) => {
      const connection = new MemberConnection(socket);
      shaking.delete(connection.remote);
      const proof = this.#proofOf(socket);
      if (proof !== null) {
        accept(connection, proof);
        return;
      }
      failed(connection.remote, 'no certificate');
      connection.destroy();
    });
    const listener = await listenOn(server, at);
    this.#servers.add(server);
    return listener;
  }

  connect(to: { host: string; port: number }, opened: (proof: LinkProof) => void): Connection {
    this.#context ??= createSecureContext(contextOf(this.#identity));
    const socket = connectTls({
      host: to.host,
      port: to.port,
      secureContext: this.#context,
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

  /** Null without a certificate, or with that of an earlier connection. */
  #proofOf(socket: TLSSocket): LinkProof | null {
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined || socket.isSessionReused()) return null;
    return {
      key: fingerprintOf(certificate.publicKey),
      certified: this.#identity.authorities !== '' && socket.authorized,
      binding: socket
        .exportKeyingMaterial(BINDING_BYTES, BINDING_LABEL, Buffer.alloc(0))
        .toString('hex'),
    };
  }
}

function contextOf({ key, authorities }: LinkIdentity): object {
  return {
    key,
    cert: key,
    minVersion: 'TLSv1.3',
    secureOptions: constants.SSL_OP_NO_TICKET,
    // Without this Node would read the authorities of the Web, which takes a tenth of a start.
    ca: authorities === '' ? [] : authorities,
  };
}
