// TLS 1.3 with a pre-shared key, on a connection that is already open. The handshake includes a key
// exchange, so a key that leaks later reveals no traffic. The simulator has its own implementation.

import { constants } from 'node:crypto';
import { Duplex } from 'node:stream';
import { connect, createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { hmac } from '../../../platform/crypto/checksum.js';
import { PasswordKeys } from '../../../platform/crypto/password-proof.js';
import { type Connection, SocketConnection } from '../../../platform/network/net.js';

/** `connect` and `accept` take over `inner`. */
export interface PskTls {
  /** Derives a key with scrypt, because a peer can test guesses against a handshake. */
  keyOf(password: string, salt: string): Promise<string>;
  /** Calls `opened` once the peer has proved that it has the key. Errors are reported by onClose. */
  connect(inner: Connection, key: string, opened: () => void): Connection;
  /** Closes the connection unless the peer has one of the keys. */
  accept(inner: Connection, keys: readonly string[]): Connection;
}

const BINDING_BYTES = 32;

let context: SecureContext | undefined;

export const systemPskTls: PskTls = {
  keyOf: (password, salt) => new PasswordKeys().keyOf(password, `tls ${salt}`),
  connect(inner, key, opened) {
    const socket = connect({
      socket: streamOf(inner),
      secureContext: secureContext(),
      pskCallback: () => ({ identity: identityOf(key), psk: pskOf(key) }),
      // A peer that ignores the key sends a certificate instead, and the context trusts no CA.
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined,
    });
    socket.once('secureConnect', opened);
    return new PskConnection(socket, inner);
  },
  accept(inner, keys) {
    const options = {
      isServer: true,
      secureContext: secureContext(),
      pskCallback: (_socket: TLSSocket, identity: string): Buffer | null => {
        const key = keys.find((each) => identityOf(each) === identity);
        return key === undefined ? null : pskOf(key);
      },
    };
    const socket = new TLSSocket(streamOf(inner), options);
    socket.on('error', () => socket.destroy());
    return new PskConnection(socket, inner);
  },
};

function secureContext(): SecureContext {
  context ??= createSecureContext({
    minVersion: 'TLSv1.3',
    // Node offers a pre-shared key only with SHA-256.
    ciphers: 'TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256',
    // Without stateless tickets, no session can be resumed in place of the key.
    secureOptions: constants.SSL_OP_NO_TICKET,
    ca: [],
  });
  return context;
}

function identityOf(key: string): string {
  return hmac(key, 'helios tls identity');
}

function pskOf(key: string): Buffer {
  return Buffer.from(hmac(key, 'helios tls key'), 'hex');
}

class PskConnection extends SocketConnection {
  readonly #socket: TLSSocket;

  constructor(socket: TLSSocket, { remote, local }: Connection) {
    super(socket, remote, local);
    this.#socket = socket;
  }

  /** The channel binding of RFC 9266. Empty before the handshake, and after the connection. */
  get binding(): string {
    const socket = this.#socket;
    if (socket.destroyed || socket.getPeerFinished() === undefined) return '';
    const label = 'EXPORTER-Channel-Binding';
    return socket.exportKeyingMaterial(BINDING_BYTES, label, Buffer.alloc(0)).toString('hex');
  }
}

/** Presents a connection as a stream, with backpressure in both directions. */
function streamOf(inner: Connection): Duplex {
  let onDrain: (() => void) | null = null;
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => inner.resume(),
    write(chunk: Buffer, _encoding, done) {
      if (inner.write(chunk)) done();
      else onDrain = done;
    },
    final(done) {
      inner.end();
      done();
    },
    destroy(error, done) {
      inner.destroy();
      done(error);
    },
  });
  inner.onData((chunk) => {
    if (!stream.push(chunk)) inner.pause();
  });
  inner.onDrain(() => {
    const done = onDrain;
    onDrain = null;
    done?.();
  });
  inner.onEnd?.(() => stream.push(null));
  inner.onClose((error) => stream.destroy(error ?? undefined));
  return stream;
}
