// A RESP connection to the client port of another shard's member. Both sides prove that they know
// the shard secret without sending it. Without `tls_port`, the link first starts its own
// encryption (link-encryption.ts).

import RedisParser from 'redis-parser';
import { reasonOf } from '../../../base/errors.js';
import { errorCodeOf } from '../../../base/protocol/error-replies.js';
import { constantTimeEqual, hmac } from '../../../platform/crypto/checksum.js';
import type { Connection, Net } from '../../../platform/network/net.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import { encodeCommand } from '../../resp/request.js';

export type Connector = Pick<Net, 'connect'>;

/** The connection is closed if a reply takes longer than this. */
export const ANSWER_MS_MAX = 3000;

export const FOREIGN_PEER = 'it does not know the secret of these groups';

/** How a link switches from clear text to encryption. */
export interface LinkEncryption {
  /** The only command that is sent in clear text. */
  readonly request: readonly string[];
  /** Takes over the connection after the reply to `request`. */
  start(plain: Connection, reply: string): Promise<Connection>;
}

/** An error reply from the other side. The message is the text of the reply. */
export class RefusedError extends Error {
  /** The error code, which is the first word of the reply. */
  get code(): string {
    return errorCodeOf(this);
  }
}

export interface LinkSecrets {
  /** Identifies the cluster. It grants access only if it is also in `accepted`. */
  readonly founding: string;
  /** Newest first. */
  readonly accepted: readonly string[];
}

/** The other side belongs to this cluster, but no secret is valid on both sides. */
export class NoSharedSecretError extends Error {
  readonly shard: string;
  /** The generation of its newest secret. */
  readonly generation: number;

  constructor(shard: string, generation: number) {
    super('it shares no secret with this shard');
    this.shard = shard;
    this.generation = generation;
  }
}

interface PendingRequest {
  readonly resolve: (text: string) => void;
  readonly reject: (error: Error) => void;
  readonly timer: Timer;
}

export class ShardLink {
  readonly host: string;
  /** The timeout for the replies to later requests. */
  answerMs: number;
  closed = false;
  #onEnd: () => void = () => {};
  #onData = (chunk: Buffer): void => this.#parse(chunk);
  readonly #parser = new RedisParser({
    returnBuffers: true,
    stringNumbers: true,
    returnReply: (reply: unknown) =>
      this.#nextRequest()?.resolve(Buffer.isBuffer(reply) ? reply.latin1Slice() : String(reply)),
    returnError: ({ message }: Error) => this.#nextRequest()?.reject(new RefusedError(message)),
    returnFatalError: (error: Error) => {
      throw error;
    },
  });
  readonly #clock: Clock;
  #connection: Connection;
  readonly #pending: PendingRequest[] = [];
  /** Separate from `#pending`, so that no reply in clear text can answer a later request. */
  readonly #pendingHandshake: PendingRequest[] = [];
  /** Requests buffered until the connection is open and encrypted; null afterwards. */
  #unsentRequests: Buffer[] | null = [];
  /** True while the encryption owns the connection, and reports why it has ended. */
  #isStartingEncryption = false;

  constructor(
    net: Connector,
    clock: Clock,
    to: { host: string; port: number },
    answerMs = ANSWER_MS_MAX,
    encryption?: LinkEncryption,
  ) {
    this.host = to.host;
    this.#clock = clock;
    this.answerMs = answerMs;
    this.#connection = net.connect(to, () => {
      if (encryption === undefined) this.#sendBuffered();
      else this.write(encodeCommand(encryption.request));
    });
    this.#listenTo(this.#connection);
    if (encryption !== undefined) {
      this.#encrypt(encryption).catch((error: Error) => this.#closeWith(error));
    }
  }

  #listenTo(connection: Connection): void {
    const isCurrent = (): boolean => connection === this.#connection && !this.#isStartingEncryption;
    connection.onData((chunk) => {
      if (isCurrent()) this.#onData(chunk);
    });
    connection.onClose((error) => {
      if (isCurrent()) this.#closeWith(error ?? new Error('the connection ended'));
    });
  }

  async #encrypt(encryption: LinkEncryption): Promise<void> {
    const reply = await this.#nextReply(this.#pendingHandshake);
    this.#isStartingEncryption = true;
    this.#connection = await encryption.start(this.#connection, reply);
    this.#isStartingEncryption = false;
    this.#parser.reset();
    this.#listenTo(this.#connection);
    if (!this.closed) this.#sendBuffered();
  }

  #sendBuffered(): void {
    for (const bytes of this.#unsentRequests ?? []) this.write(bytes);
    this.#unsentRequests = null;
  }

  /** Resolves with the text of the reply. Rejects with RefusedError, or if the connection ends. */
  ask(...words: readonly string[]): Promise<string> {
    if (this.closed) return Promise.reject(new Error('the connection has ended'));
    const reply = this.#nextReply(this.#pending);
    const bytes = encodeCommand(words);
    if (this.#unsentRequests === null) this.write(bytes);
    else this.#unsentRequests.push(bytes);
    return reply;
  }

  #nextReply(queue: PendingRequest[]): Promise<string> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(this.answerMs, () => {
        this.#closeWith(new Error(`no answer for ${this.answerMs / 1000} s`));
      });
      queue.push({ resolve, reject, timer });
    });
  }

  /** Switches to raw mode: `take` receives all input, and write() replaces ask(). */
  pass(take: (chunk: Buffer) => void): void {
    this.#onData = take;
  }

  write(bytes: Buffer): void {
    this.#connection.write(bytes);
  }

  /** Authenticates both sides, and returns the other's id. `other`: the expected id, if any. */
  async prove(
    self: string,
    other: string | null,
    secrets: LinkSecrets,
    nonce: string,
  ): Promise<string> {
    const hello = await this.ask('GROUPS', 'HELLO', self, nonce);
    const [theirs = '', proof = '', id = '', generation, ...proofs] = hello.split(' ');
    const answerFor = (secret: string): string => proofOf(secret, 'answer', id, nonce, theirs);
    if (!constantTimeEqual(proof, answerFor(secrets.founding))) {
      throw new Error(FOREIGN_PEER);
    }
    const { binding } = this.#connection;
    if (binding !== undefined && binding !== theirs.split(':')[1]) {
      throw new Error('the connection is not encrypted end to end');
    }
    if (other !== null && id !== other) throw new Error('it is a node of another group');
    const secret = secrets.accepted.find((each) => {
      const expected = answerFor(each);
      return proofs.some((answer) => constantTimeEqual(answer, expected));
    });
    if (secret === undefined) throw new NoSharedSecretError(id, Number(generation ?? 0));
    await this.ask('GROUPS', 'PROVE', proofOf(secret, 'question', self, theirs, nonce));
    return id;
  }

  /** `run` is called when the connection ends, or now if it has. */
  onEnd(run: () => void): void {
    this.#onEnd = run;
    if (this.closed) run();
  }

  /** Closes the link once the requests that are under way have been answered. */
  drain(): void {
    const close = (): void => this.close();
    this.ask('PING').then(close, close);
  }

  close(): void {
    this.#closeWith(new Error('the connection was closed'));
  }

  #closeWith(error: Error): void {
    if (this.closed) return;
    this.closed = true;
    this.#connection.destroy();
    const unanswered = [...this.#pendingHandshake.splice(0), ...this.#pending.splice(0)];
    for (const { reject, timer } of unanswered) {
      timer.cancel();
      reject(error);
    }
    this.#onEnd();
  }

  #parse(chunk: Buffer): void {
    try {
      this.#parser.execute(chunk);
    } catch {
      this.#closeWith(new Error('the reply is not valid RESP'));
    }
  }

  #nextRequest(): PendingRequest | undefined {
    const queue = this.#unsentRequests === null ? this.#pending : this.#pendingHandshake;
    const request = queue.shift();
    request?.timer.cancel();
    return request;
  }
}

export function proofOf(secret: string, ...parts: readonly string[]): string {
  return hmac(secret, JSON.stringify(parts));
}

/** Makes an error safe to use in a log line or an error reply. */
export function sanitizeErrorMessage(error: unknown): string {
  return reasonOf(error)
    .replace(/[^\x20-\x7e]/g, '?')
    .slice(0, 500);
}
