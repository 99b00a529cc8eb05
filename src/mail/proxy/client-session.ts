// The SMTP session of one client. The proxy answers QUIT and STARTTLS itself and passes on
// everything else, a command at a time, except that pipelined recipients go together. The client
// waits until a node has answered, and gets 421 if none can.

import type { SecureContext } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { UNKNOWN_CLIENT } from '../address/balancers.js';
import { OVER_SHARE } from '../limits/connection-shares.js';
import {
  CLOSED_IN_HANDSHAKE,
  isTlsError,
  logFailedHandshake,
} from '../receive/adapter/handshake-log.js';
import { isBalancersOwn, type Origin } from '../receive/adapter/proxy-header.js';
import { TRUSTED_EXTENSION } from '../receive/adapter/proxy-link.js';
import { EARLY_CHECKS_MAX } from '../receive/early-check.js';
import { isTooSlow, TOO_SLOW } from '../receive/intake.js';
import type { Purpose } from '../settings/ports.js';
import { logInboundTls, tlsDetailsOf } from '../telemetry/mail-log.js';
import type { AdmittedSession, AdmittedSessions } from './admitted-sessions.js';
import { type ClientConnection, SessionClosedError } from './client-connection.js';
import {
  ClientGoneError,
  type Conversation,
  NodeRefusedError,
  NoNodeError,
} from './conversation.js';
import { DataEndScanner } from './data-end.js';
import { type NodeReply, replyOf } from './reply.js';

export interface SessionOptions {
  readonly client: ClientConnection;
  readonly remote: Origin;
  /** The peer is a load balancer, whose PROXY header supplies the client's address. */
  readonly isBalancer: boolean;
  readonly conversation: Conversation;
  readonly admitted: AdmittedSessions;
  readonly purpose: Purpose;
  /** Null if STARTTLS is not offered. */
  readonly tls: SecureContext | null;
  readonly maxMessageBytes: number;
  /** True when connections are scarce, which makes slow clients time out sooner. */
  readonly isCrowded: () => boolean;
  readonly clock: Clock;
  readonly log: Logger;
}

const SUPPORTED_EXTENSIONS = /^(PIPELINING|8BITMIME|SMTPUTF8|ENHANCEDSTATUSCODES|DSN|SIZE|AUTH)\b/i;

export class ClientSession implements AdmittedSession {
  readonly #options: SessionOptions;
  #isStopping = false;
  #isAwaitingCommand = false;
  #clientIp = '';

  constructor(options: SessionOptions) {
    this.#options = options;
  }

  get clientIp(): string {
    return this.#clientIp;
  }

  get isInTransaction(): boolean {
    return this.#options.conversation.isInTransaction;
  }

  async run(): Promise<void> {
    const { client, conversation, admitted } = this.#options;
    let last: NodeReply | null = null;
    try {
      last = await this.#serveRequests();
    } catch (error) {
      last = this.#closingReplyFor(error);
    }
    admitted.delete(this);
    conversation.close();
    client.end(last);
  }

  /** Ends the session after the transaction. */
  stop(): void {
    this.#isStopping = true;
    if (this.#isAwaitingCommand && !this.#options.conversation.isInTransaction) this.abort();
  }

  /** Ends the session once any pending command has been answered. */
  abort(): void {
    this.#options.client.interrupt(new SessionClosedError('4.3.2 This server is stopping'));
  }

  displace(): void {
    this.#options.client.interrupt(new SessionClosedError(OVER_SHARE));
  }

  #closingReplyFor(error: unknown): NodeReply | null {
    if (error instanceof ClientGoneError) return null;
    if (error instanceof NodeRefusedError) return error.reply;
    if (error instanceof SessionClosedError) return replyOf(421, error.message);
    const { log } = this.#options;
    if (error instanceof NoNodeError) log.warn('No mail node available', { reason: error.message });
    else log.error('A session failed', { reason: reasonOf(error) });
    return replyOf(421, '4.3.2 No server is available for this session, please try again later');
  }

  /** Resolves with the last reply, or with null if the client has gone. */
  async #serveRequests(): Promise<NodeReply | null> {
    const { client, conversation, remote, isBalancer, admitted, purpose, tls } = this.#options;
    const named = isBalancer ? await client.origin() : remote;
    const origin = named ?? { address: UNKNOWN_CLIENT, port: 0 };
    const isHealthCheck = isBalancer && isBalancersOwn(named, remote.address);
    this.#clientIp = origin.address;
    if (!admitted.admit(this))
      return replyOf(421, '4.3.2 Too many clients, please try again later');
    if (purpose === 'submissions' && tls !== null) {
      await this.#handshake(tls, true);
      conversation.restart();
    }
    const greeting = await conversation.open({ ...origin, purpose }, isHealthCheck);
    if (client.hasInput) throw new SessionClosedError('5.5.1 You talk too soon');
    await client.send(greeting);
    for (;;) {
      const line = await this.#nextLine();
      if (line === null) return null;
      const reply = await this.#handleCommand(line);
      if (reply === null) continue;
      if (reply.code === 235) admitted.exempt(this);
      if (reply.code === 421 || reply.code === 221) return reply;
      await client.send(reply);
      if (reply.code === 354) {
        const result = await this.#relayMessage();
        if (result === null || result.code === 421) return result;
        await client.send(result);
      }
    }
  }

  async #nextLine(): Promise<string | null> {
    const { client, conversation } = this.#options;
    if (this.#isStopping && !conversation.isInTransaction) this.abort();
    this.#isAwaitingCommand = true;
    const line = await client.line();
    this.#isAwaitingCommand = false;
    return line;
  }

  /** Handles one command. Null if the reply has already been sent. */
  async #handleCommand(line: string): Promise<NodeReply | null> {
    const { conversation } = this.#options;
    if (conversation.isLoggingIn) return conversation.ask(line);
    const [verb = ''] = line.trim().toUpperCase().split(/\s/, 1);
    if (verb === 'QUIT') return replyOf(221, '2.0.0 Bye');
    if (verb === 'STARTTLS') return this.#startTls();
    if (verb === 'RCPT') return conversation.ask(line, () => this.#pipelinedRecipients());
    const reply = await conversation.ask(line);
    return verb === 'EHLO' && reply.code === 250 ? this.#rewriteEhloReply(reply) : reply;
  }

  /** The RCPT commands that directly follow. A node checks them with shared store calls. */
  #pipelinedRecipients(): string[] {
    const lines: string[] = [];
    for (const line of this.#options.client.waitingLines()) {
      if (lines.length === EARLY_CHECKS_MAX - 1 || !/^RCPT /i.test(line)) break;
      lines.push(line);
    }
    return lines;
  }

  #rewriteEhloReply({ code, lines: [greeting = '', ...offered] }: NodeReply): NodeReply {
    const { client, admitted, tls } = this.#options;
    if (offered.includes(TRUSTED_EXTENSION)) admitted.exempt(this);
    const lines = [greeting, ...offered.filter((line) => SUPPORTED_EXTENSIONS.test(line))];
    if (tls !== null && !client.isSecure) lines.push('STARTTLS');
    return { code, lines };
  }

  /** The session state is reset after the handshake (RFC 3207). */
  async #startTls(): Promise<NodeReply | null> {
    const { client, conversation, tls } = this.#options;
    if (tls === null) return replyOf(502, '5.5.1 TLS is not available');
    if (client.isSecure) return replyOf(503, '5.5.1 TLS is active');
    await client.send(replyOf(220, '2.0.0 Ready to start TLS'));
    await this.#handshake(tls, false);
    conversation.restart();
    return null;
  }

  async #handshake(tls: SecureContext, isImplicit: boolean): Promise<void> {
    const { client, log } = this.#options;
    try {
      await client.startTls(tls, isImplicit);
      logInboundTls(log, { client: this.#clientIp, name: '' }, tlsDetailsOf(client.tlsSocket));
    } catch (error) {
      const cause = client.tlsError ?? new Error(CLOSED_IN_HANDSHAKE);
      if (!isImplicit || isTlsError(cause)) logFailedHandshake(log, this.#clientIp, cause);
      throw error;
    }
  }

  /** Passes on a message. Resolves with the reply, or with null if the client has gone. */
  async #relayMessage(): Promise<NodeReply | null> {
    const { client, conversation, maxMessageBytes, isCrowded, clock } = this.#options;
    const end = new DataEndScanner();
    const begin = clock.monotonic();
    for (let size = 0; ;) {
      const bytes = await client.bytes();
      if (bytes === null) return null;
      size += bytes.length;
      if (isTooSlow(clock.monotonic() - begin, size, isCrowded()))
        throw new SessionClosedError(TOO_SLOW);
      const at = end.find(bytes);
      // Dot-stuffing can enlarge a message by up to a third.
      const isTooLong = size > (maxMessageBytes * 4) / 3;
      if (at < 0) {
        if (isTooLong) conversation.dropMessage();
        else await conversation.send(bytes);
        continue;
      }
      client.unread(bytes.subarray(at));
      if (!isTooLong) return conversation.finish(bytes.subarray(0, at));
      conversation.dropMessage();
      return replyOf(552, `5.3.4 Message is larger than the limit of ${maxMessageBytes} bytes`);
    }
  }
}
