// A session's connection to a node (receive/adapter/proxy-link.ts). One command is under way at a
// time, apart from pipelined recipients. Every failure is LinkLostError, after which the
// connection is closed.

import { connect, createSecureContext, type TLSSocket } from 'node:tls';
import { assert } from '../../base/assert.js';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/time/clock.js';
import { PROXY_TLS } from '../receive/adapter/proxy-link.js';
import type { ProxiedClient } from '../receive/proxied-session.js';
import { isLeaving, isOverShare, type NodeReply, ReplyReader } from './reply.js';

export interface NodeLinkOptions {
  readonly host: string;
  readonly port: number;
  readonly identity: string;
  readonly key: Buffer;
  /** How long the node may take to greet. */
  readonly connectMs: number;
  /** Timeout for a reply or a blocked write. */
  readonly replyMs: number;
  readonly clock: Clock;
  readonly onData: () => void;
  /** The link registers itself in this set while it is open. */
  readonly links: Set<NodeLink>;
}

/** The connection closed, and the outcome of the last command is unknown. */
export class LinkLostError extends OperationalError {
  /** True for a deliberate close, such as an announced shutdown. */
  readonly isExpected: boolean;

  constructor(reason: string, isExpected: boolean) {
    super('E_NODE', reason);
    this.isExpected = isExpected;
  }
}

export interface GreetedLink {
  readonly link: NodeLink;
  readonly greeting: NodeReply;
}

interface ReplyWaiter {
  readonly done: (reply: NodeReply | null) => void;
  readonly fail: (error: LinkLostError) => void;
}

/** A context for each link would cost more CPU time than its handshake. */
const LINK_CONTEXT = createSecureContext({ ...PROXY_TLS, ca: [] });

export class NodeLink {
  readonly #options: NodeLinkOptions;
  readonly #socket: TLSSocket;
  readonly #replies = new ReplyReader();
  #waiter: ReplyWaiter | null = null;
  /** The lines that were sent ahead of their call of ask(). */
  #linesAhead: string[] = [];
  /** Replies to the first of those lines. */
  readonly #repliesAhead: NodeReply[] = [];
  #closeError: LinkLostError | null = null;

  private constructor(options: NodeLinkOptions) {
    const { host, port, identity, key, links } = options;
    this.#options = options;
    links.add(this);
    this.#socket = connect({
      secureContext: LINK_CONTEXT,
      host,
      port,
      pskCallback: () => ({ psk: key, identity }),
      // There is no certificate: the key proves who the node is.
      checkServerIdentity: () => undefined,
    });
    this.#socket.setNoDelay(true);
    this.#socket.on('data', (bytes: Buffer) => this.#handleData(bytes));
    this.#socket.on('drain', () => this.#waiter?.done(null));
    this.#socket.on('error', (error) => this.fail(reasonOf(error)));
    this.#socket.on('close', () => this.fail('the node closed the connection'));
  }

  /** Connects on behalf of a client, and resolves with the greeting. */
  static async open(options: NodeLinkOptions, hello: ProxiedClient): Promise<GreetedLink> {
    const link = new NodeLink(options);
    link.#socket.write(`${JSON.stringify(hello)}\n`);
    return { link, greeting: await link.#nextReply(options.connectMs) };
  }

  get isOpen(): boolean {
    return this.#closeError === null;
  }

  /**
   * Sends a line, in latin1, and resolves with the reply. The `following` lines leave in the same
   * write, and must be those of the next calls.
   */
  ask(line: string, following: () => string[] = () => []): Promise<NodeReply> {
    if (this.#linesAhead.length === 0) {
      this.#linesAhead = following();
      return this.finish(Buffer.from(`${[line, ...this.#linesAhead].join('\r\n')}\r\n`, 'latin1'));
    }
    const sent = this.#linesAhead.shift();
    assert(sent === line, 'lines are asked in the order in which they were sent');
    const reply = this.#repliesAhead.shift();
    return reply === undefined ? this.#nextReply(this.#options.replyMs) : Promise.resolve(reply);
  }

  /** Sends the last chunk and the terminator, and resolves with the reply. */
  finish(bytes: Buffer): Promise<NodeReply> {
    if (this.#closeError === null) this.#socket.write(bytes);
    return this.#nextReply(this.#options.replyMs);
  }

  /** Sends a chunk of a message, and waits for the socket to drain. */
  async send(bytes: Buffer): Promise<void> {
    if (this.#closeError !== null) throw this.#closeError;
    if (this.#socket.write(bytes)) return;
    const early = await this.#waitForReplyOrDrain(this.#options.replyMs);
    if (early !== null) throw this.#failOnUnsolicited(early);
  }

  /** Sends QUIT and closes the link. */
  close(): void {
    if (this.#closeError !== null) return;
    this.#closeError = new LinkLostError('closed', true);
    this.#options.links.delete(this);
    this.#waiter?.fail(this.#closeError);
    this.#socket.end('QUIT\r\n');
    // Destroy the socket if the node does not close its side.
    this.#options.clock.after(this.#options.connectMs, () => this.#socket.destroy());
  }

  fail(reason: string, isExpected = false): LinkLostError {
    if (this.#closeError !== null) return this.#closeError;
    this.#closeError = new LinkLostError(reason, isExpected);
    this.#options.links.delete(this);
    this.#socket.destroy();
    this.#waiter?.fail(this.#closeError);
    return this.#closeError;
  }

  #failOnUnsolicited(reply: NodeReply): LinkLostError {
    const isExpected = isLeaving(reply) || isOverShare(reply);
    return this.fail(`the node said ${reply.code} ${reply.lines.join(' ')}`, isExpected);
  }

  async #nextReply(ms: number): Promise<NodeReply> {
    for (;;) {
      const reply = await this.#waitForReplyOrDrain(ms);
      if (reply !== null) return reply;
    }
  }

  /** Resolves with a reply, or with null when the socket has drained. */
  #waitForReplyOrDrain(ms: number): Promise<NodeReply | null> {
    if (this.#closeError !== null) return Promise.reject(this.#closeError);
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(ms, () => this.fail(`no answer within ${ms} ms`));
      const settle =
        <T>(how: (value: T) => void) =>
        (value: T): void => {
          timer.cancel();
          this.#waiter = null;
          how(value);
        };
      this.#waiter = { done: settle(resolve), fail: settle(reject) };
    });
  }

  #handleData(bytes: Buffer): void {
    this.#options.onData();
    if (this.#closeError !== null) return;
    const replies = this.#replies.add(bytes);
    if (replies === null) this.fail('the node answered with something that is not SMTP');
    for (const reply of replies ?? []) {
      if (this.#waiter !== null) this.#waiter.done(reply);
      else if (this.#repliesAhead.length < this.#linesAhead.length) this.#repliesAhead.push(reply);
      else this.#failOnUnsolicited(reply);
    }
  }
}
