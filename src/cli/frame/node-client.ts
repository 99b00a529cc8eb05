// The connection to one node. Commands are sent once, since a repeated change could be made twice.

import type { ConnectionOptions } from 'node:tls';
import { Redis } from 'ioredis';
import {
  isErrorReply,
  isLoginRejected,
  isOutOfConnections,
} from '../../base/protocol/error-replies.js';
import { challengingConnector } from '../../client/connection/challenge.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { systemClock } from '../../platform/time/clock.js';
import { settledWithin, within } from '../../platform/time/deadline.js';
import { LoginRejectedError, NodeTimeoutError, UnreachableError } from './errors.js';

export interface NodeAddress {
  readonly host: string;
  readonly port: number;
}

export interface NodeCredentials {
  /** Empty for the default user. */
  readonly username: string;
  /** Empty if no password is needed. */
  readonly password: string;
  /** Null without TLS. */
  readonly tls: ConnectionOptions | null;
  /** If set, a node must prove one of these secrets before it receives the password. */
  readonly discoverySecrets?: readonly string[];
}

/** A command name and its arguments. */
export type CommandWords = readonly (string | number | Buffer)[];

/** Longer than any administrative command takes (store/supervision/membership/). */
const SILENCE_MS_MAX = 40_000;
const SILENCE_CHECK_MS = 2_000;
/** A socket does not report the progress of one large write, which gets time for 64 kbit/s. */
const UPLOAD_BYTES_PER_MS_MIN = 8;
/** Texts of OpenSSL and Node. */
const NO_TLS_HANDSHAKE = /wrong version number|packet length too long|before secure TLS|ETIMEDOUT/;
/** How other servers begin. A RESP reply never starts with a digit, a letter or a zero byte. */
const FOREIGN_PROTOCOLS: readonly (readonly [name: string, start: RegExp])[] = [
  ['SMTP', /^[245]\d\d[ -]/],
  ['HTTP', /^HTTP\//],
  // The SETTINGS frame of HTTP/2.
  ['gRPC', /^\0\0.\cD/s],
];

export class NodeClient {
  readonly at: NodeAddress;
  readonly address: string;
  readonly #redis: Redis;
  readonly #connectTimeoutMs: number;
  readonly #tls: ConnectionOptions | null;
  #lastError: Error | null = null;
  /** Set if the server's first bytes belong to another protocol, such as `SMTP`. */
  #foreignProtocol: string | undefined;

  /** `connectMs` also limits how long the node may take to accept the login. */
  constructor(at: NodeAddress, access: NodeCredentials, connectMs: number) {
    const { username, password, tls, discoverySecrets: secrets = [] } = access;
    this.at = at;
    this.#tls = tls;
    this.#connectTimeoutMs = connectMs;
    this.address = formatEndpoint(at);
    this.#redis = new Redis({
      ...at,
      ...(username === '' ? {} : { username }),
      ...(password === '' ? {} : { password }),
      ...(tls === null ? {} : { tls }),
      ...(secrets.length === 0 ? {} : { Connector: challengingConnector(() => secrets) }),
      connectionName: 'helios-cli',
      lazyConnect: true,
      connectTimeout: connectMs,
      // INFO would wait for a member that is catching up.
      enableReadyCheck: false,
      maintNotifications: 'disabled',
      retryStrategy: () => null,
      maxRetriesPerRequest: 0,
      enableOfflineQueue: false,
    });
    this.#redis.on('error', (error) => {
      if (!isOutOfConnections(this.#lastError)) this.#lastError = error;
    });
    // ioredis ignores an error reply to its handshake, and reports only the closed connection.
    this.#redis.on('connect', () => {
      this.#redis.stream.once('data', (chunk: Buffer) => {
        const reply = chunk.toString('latin1');
        this.#foreignProtocol = FOREIGN_PROTOCOLS.find(([, start]) => start.test(reply))?.[0];
        if (isOutOfConnections(reply)) this.#lastError = new Error(reply.slice(1).trim());
      });
    });
  }

  /** Rejects with UnreachableError if the connection or the login fails. */
  async connect(): Promise<void> {
    try {
      await withTimeout(this.#connectTimeoutMs, this.#redis.connect());
    } catch (error) {
      const failure = this.#connectionError(this.#causeOf(error));
      // A frozen node may accept the login later, and the connection would keep the process alive.
      this.close();
      throw failure;
    }
  }

  /**
   * Resolves with the reply. Rejects with the error of the node, or with UnreachableError. Without
   * `withinMs`, it waits for as long as data moves on the connection.
   */
  ask([word, ...args]: CommandWords, withinMs?: number): Promise<unknown> {
    this.#corkUntilNextTick();
    return this.#awaitReply(this.#redis.call(String(word), args), withinMs);
  }

  /** Like ask(), but returns binary replies. */
  askBytes([word, ...args]: CommandWords): Promise<Buffer | null> {
    this.#corkUntilNextTick();
    const reply = this.#redis.callBuffer(String(word), ...args);
    return this.#awaitReply(reply as Promise<Buffer | null>);
  }

  /** Like askBytes() for a pipeline, which shares one watch for silence. */
  askAll(commands: readonly CommandWords[]): Promise<readonly unknown[]> {
    this.#corkUntilNextTick();
    const replies = commands.map(([word, ...args]) => this.#redis.callBuffer(String(word), args));
    return this.#awaitReply(Promise.all(replies));
  }

  /** Sends concurrent commands in one write, which costs far less than a write for each. */
  #corkUntilNextTick(): void {
    const { stream } = this.#redis;
    if (stream?.writableCorked !== 0) return;
    stream.cork();
    process.nextTick(() => stream.uncork());
  }

  async #awaitReply<Reply>(reply: Promise<Reply>, withinMs?: number): Promise<Reply> {
    try {
      return await (withinMs === undefined
        ? this.#unlessSilent(reply)
        : withTimeout(withinMs, reply));
    } catch (error) {
      if (isErrorReply(error)) throw error;
      const cause = this.#causeOf(error);
      throw new UnreachableError(
        `${this.address} did not answer: ${cause.message}; the outcome is unknown`,
        true,
        { cause },
      );
    }
  }

  async #unlessSilent<Reply>(reply: Promise<Reply>): Promise<Reply> {
    let silentMs = 0;
    let limitMs = SILENCE_MS_MAX;
    while (silentMs < limitMs) {
      const { bytesRead = 0, writableLength = 0 } = this.#redis.stream ?? {};
      if (await settledWithin(systemClock, reply, SILENCE_CHECK_MS)) return reply;
      const { stream } = this.#redis;
      const hasMoved = stream.bytesRead > bytesRead || stream.writableLength < writableLength;
      silentMs = hasMoved ? 0 : silentMs + SILENCE_CHECK_MS;
      limitMs = SILENCE_MS_MAX + stream.writableLength / UPLOAD_BYTES_PER_MS_MIN;
    }
    throw timeoutError(SILENCE_MS_MAX);
  }

  close(): void {
    this.#redis.disconnect();
  }

  /** An error event of the connection explains more than the failure that it causes. */
  #causeOf(error: unknown): Error {
    return this.#lastError?.message ? this.#lastError : (error as Error);
  }

  #connectionError(cause: Error): UnreachableError {
    if (this.#foreignProtocol !== undefined) {
      const advice = 'use the Redis client port of a store node (6379 by default)';
      return new UnreachableError(
        `${this.address} speaks ${this.#foreignProtocol}: ${advice}`,
        false,
      );
    }
    const reason = cause.message;
    if (isLoginRejected(reason)) return new LoginRejectedError(this.address);
    if (this.#tls !== null && NO_TLS_HANDSHAKE.test(reason)) {
      const advice = 'check that the node is up and this is its TLS port';
      const message = `${this.address} cannot be reached: no TLS handshake; ${advice}`;
      return new UnreachableError(message, false, { cause: new NodeTimeoutError(reason) });
    }
    const diagnosis = tlsDiagnosis(reason, this.#tls);
    if (diagnosis !== null) return new UnreachableError(`${this.address} ${diagnosis}`, false);
    // Strip the address from the system error, because the message already names it.
    const why = reason.replace(/^connect (E\w+) .*$/, '$1');
    return new UnreachableError(`${this.address} cannot be reached: ${why}`, false, { cause });
  }
}

/** Explains a failure that TLS settings can cause. Returns null for any other failure. */
function tlsDiagnosis(reason: string, tls: ConnectionOptions | null): string | null {
  const isClosed = /closed|EPIPE|ECONNRESET|Protocol error|Unknown RESP type|SSL alert number/.test(
    reason,
  );
  if (tls === null) {
    const advice =
      'check that this is the Redis client port, not the Raft port, and whether it needs --tls';
    return isClosed ? `closed the connection: ${advice}` : null;
  }
  if (/self.signed|unable to (?:verify|get local issuer)/.test(reason)) {
    return `has an untrusted certificate (${reason}): pass its CA with --cacert`;
  }
  if (!isClosed) return null;
  return tls.cert === undefined
    ? 'closed the connection: it may need a client certificate (--cert and --key)'
    : 'closed the connection: the client certificate may be expired or from another CA';
}

function withTimeout<T>(ms: number, work: Promise<T>): Promise<T> {
  return within(systemClock, work, ms, () => timeoutError(ms));
}

function timeoutError(ms: number): NodeTimeoutError {
  return new NodeTimeoutError(`no answer for ${ms / 1000} s`);
}
