// A session's connection to a node (mail/receive/proxy-link.ts). One command is under way at a
// time. Every failure is LinkLostError, after which the connection is closed.

import { connect, type TLSSocket } from 'node:tls';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import { PROXY_IDENTITY, PROXY_TLS, type ProxiedClient } from '../receive/proxy-link.js';
import { isLeaving, type NodeReply, ReplyReader } from './reply.js';

export interface NodeLinkOptions {
  readonly host: string;
  readonly port: number;
  readonly key: Buffer;
  /** How long the node may take to greet. */
  readonly connectMs: number;
  /** Timeout for a reply or a blocked write. */
  readonly replyMs: number;
  readonly clock: Clock;
  /** Called whenever the node sends data. */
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

interface Waiter {
  readonly done: (reply: NodeReply | null) => void;
  readonly fail: (error: LinkLostError) => void;
}

export class NodeLink {
  readonly #options: NodeLinkOptions;
  readonly #socket: TLSSocket;
  readonly #replies = new ReplyReader();
  #waiter: Waiter | null = null;
  #lost: LinkLostError | null = null;

  private constructor(options: NodeLinkOptions) {
    const { host, port, key, links } = options;
    this.#options = options;
    links.add(this);
    this.#socket = connect({
      ...PROXY_TLS,
      host,
      port,
      pskCallback: () => ({ psk: key, identity: PROXY_IDENTITY }),
      // There is no certificate: the key proves who the node is.
      checkServerIdentity: () => undefined,
    });
    this.#socket.setNoDelay(true);
    this.#socket.on('data', (bytes: Buffer) => this.#read(bytes));
    this.#socket.on('drain', () => this.#waiter?.done(null));
    this.#socket.on('error', (error) => this.fail(reasonOf(error)));
    this.#socket.on('close', () => this.fail('the node closed the connection'));
  }

  /** Connects on behalf of a client, and resolves with the greeting. */
  static async open(
    options: NodeLinkOptions,
    hello: ProxiedClient,
  ): Promise<{ readonly link: NodeLink; readonly greeting: NodeReply }> {
    const link = new NodeLink(options);
    link.#socket.write(`${JSON.stringify(hello)}\n`);
    return { link, greeting: await link.#reply(options.connectMs) };
  }

  get isOpen(): boolean {
    return this.#lost === null;
  }

  /** Sends a line, in latin1, and resolves with the reply. */
  ask(line: string): Promise<NodeReply> {
    return this.finish(Buffer.from(`${line}\r\n`, 'latin1'));
  }

  /** Sends the last chunk and the terminator, and resolves with the reply. */
  finish(bytes: Buffer): Promise<NodeReply> {
    if (this.#lost === null) this.#socket.write(bytes);
    return this.#reply(this.#options.replyMs);
  }

  /** Sends a chunk of a message, and waits for the socket to drain. */
  async send(bytes: Buffer): Promise<void> {
    if (this.#lost !== null) throw this.#lost;
    if (this.#socket.write(bytes)) return;
    const early = await this.#wait(this.#options.replyMs);
    if (early !== null) throw this.#failAfter(early);
  }

  /** Sends QUIT and closes the link. */
  close(): void {
    if (this.#lost !== null) return;
    this.#lost = new LinkLostError('closed', true);
    this.#options.links.delete(this);
    this.#waiter?.fail(this.#lost);
    this.#socket.end('QUIT\r\n');
    // Destroy the socket if the node does not close its side.
    this.#options.clock.after(this.#options.connectMs, () => this.#socket.destroy());
  }

  fail(reason: string, isExpected = false): LinkLostError {
    if (this.#lost !== null) return this.#lost;
    this.#lost = new LinkLostError(reason, isExpected);
    this.#options.links.delete(this);
    this.#socket.destroy();
    this.#waiter?.fail(this.#lost);
    return this.#lost;
  }

  /** Fails the link after an unsolicited reply. */
  #failAfter(reply: NodeReply): LinkLostError {
    return this.fail(`the node said ${reply.code} ${reply.lines.join(' ')}`, isLeaving(reply));
  }

  async #reply(ms: number): Promise<NodeReply> {
    for (;;) {
      const reply = await this.#wait(ms);
      if (reply !== null) return reply;
    }
  }

  /** Resolves with a reply, or with null when the node has taken all data. */
  #wait(ms: number): Promise<NodeReply | null> {
    if (this.#lost !== null) return Promise.reject(this.#lost);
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

  #read(bytes: Buffer): void {
    this.#options.onData();
    if (this.#lost !== null) return;
    const replies = this.#replies.add(bytes);
    if (replies === null) this.fail('the node answered with something that is not SMTP');
    for (const reply of replies ?? []) {
      if (this.#waiter === null) this.#failAfter(reply);
      else this.#waiter.done(reply);
    }
  }
}
