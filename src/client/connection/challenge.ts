// Connections on which the node proves the discovery secret before the client sends anything else.
// platform/crypto/discovery-proof.ts describes the exchange.

import { randomBytes } from 'node:crypto';
import { connect as connectTcp, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, TLSSocket } from 'node:tls';
import { AbstractConnector, type RedisOptions } from 'ioredis';
import { isForeignNode } from '../../base/protocol/error-replies.js';
import {
  clientProofs,
  type DiscoveryChallenge,
  type ProvenIdentity,
  tlsKeyOf,
  verifyAnswer,
} from '../../platform/crypto/discovery-proof.js';
import { remoteAddressOf } from '../../platform/network/net.js';
import { TIMES } from '../calls/times.js';
import type { StoreHost } from './store-url.js';

/** The options that Helios gives ioredis. It uses no named TLS profile. */
type DialOptions = Partial<StoreHost> & { readonly tls?: ConnectionOptions };

const ANSWER_BYTES_MAX = 16_384;
const ERROR_LENGTH_MAX = 120;

/** The node's reply shows that it does not belong to this cluster. */
export class ChallengeFailedError extends Error {}

export function dial({ host, port }: StoreHost, tls: ConnectionOptions | null): Socket {
  if (tls === null) return connectTcp({ host, port });
  // A certificate rarely lists a discovered address. The proof covers the certificate's key, which
  // replaces the host name check. The chain is still verified.
  return connectTls({ ...tls, host, port, checkServerIdentity: () => undefined });
}

/** Takes a socket straight from dial(), and destroys it if the challenge fails. */
export async function challengeNode(
  socket: Socket,
  secrets: readonly string[],
): Promise<ProvenIdentity> {
  let challenge: DiscoveryChallenge | null = null;
  socket.once(socket instanceof TLSSocket ? 'secureConnect' : 'connect', () => {
    const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
    challenge = {
      nonce: randomBytes(24).toString('hex'),
      address: remoteAddressOf(socket),
      tlsKey: certificate === undefined ? '' : tlsKeyOf(certificate),
    };
    socket.write(`HELLO 2 CHALLENGE ${challenge.nonce} ${clientProofs(secrets, challenge)}\r\n`);
  });
  const timer = setTimeout(() => socket.destroy(new Error('no answer in time')), TIMES.connect);
  try {
    const line = await readLine(socket);
    const identity = challenge === null ? null : verifyAnswer(secrets, challenge, line.slice(1));
    if (identity !== null) return identity;
    const reason = line.startsWith('-') ? line.slice(1, ERROR_LENGTH_MAX) : 'wrong proof';
    const message = `discovery challenge failed: ${reason.replace(/[^ -~]/g, '?')}`;
    // Other errors, such as too many clients, may come from a member of this cluster.
    const isForeign = !line.startsWith('-') || isForeignNode(reason);
    throw isForeign ? new ChallengeFailedError(message) : new Error(message);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

export function readLine(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = '';
    const onData = (chunk: Buffer): void => {
      text += chunk.toString('latin1');
      const end = text.indexOf('\r\n');
      if (end < 0 && text.length <= ANSWER_BYTES_MAX) return;
      socket.off('data', onData);
      resolve(end < 0 ? '' : text.slice(0, end));
    };
    socket.on('data', onData);
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
  });
}

/**
 * A connector for ioredis, which calls it for every connection and reconnection, before AUTH.
 * `expectedCluster` returns the ID of the cluster that the node must belong to, if that is known.
 */
export function challengingConnector(
  secrets: () => readonly string[],
  expectedCluster: () => string | undefined = () => undefined,
): NonNullable<RedisOptions['Connector']> {
  return class extends AbstractConnector {
    readonly #options: DialOptions;

    constructor(options: unknown) {
      super(TIMES.disconnect);
      this.#options = options as DialOptions;
    }

    override disconnect(): void {
      // The base class would keep the process alive while it waits for a closed socket to close.
      if (this.connecting || this.stream?.destroyed) this.stream.destroy();
      else super.disconnect();
    }

    async connect(): Promise<Socket> {
      const { host = '', port = 0, tls = null } = this.#options;
      const expected = expectedCluster();
      const socket = dial({ host, port }, tls);
      this.stream = socket;
      this.connecting = true;
      try {
        const { clusterId } = await challengeNode(socket, secrets());
        if (clusterId !== (expected ?? clusterId)) {
          throw new Error(`the node at ${host}:${port} is not a member of the discovered cluster`);
        }
      } catch (error) {
        // ioredis gives up after a rejection, but retries after a destroyed socket.
        this.firstError = error as Error;
        socket.destroy();
      }
      this.connecting = false;
      return socket;
    }
  };
}
