// An SMTP client that calls a node's sessions directly, without a socket. It does smtp-server's
// part: it enforces the order of commands and keeps the envelope.

import type { SMTPServerAddress, SMTPServerEnvelope } from 'smtp-server';
import type { ClientLink } from '../../src/mail/receive/client-link.js';
import { InboundSession } from '../../src/mail/receive/inbound-session.js';
import type { Reception } from '../../src/mail/receive/reception.js';
import type { Purpose } from '../../src/mail/settings/ports.js';
import { SmtpReply } from '../../src/mail/smtp-reply.js';

export interface DirectClientOptions {
  /** Unique among the sessions of all nodes. */
  readonly id: string;
  readonly address: string;
  /** Default: client.test */
  readonly helo?: string;
  /** Default: relay */
  readonly purpose?: Purpose;
}

export interface DirectReply {
  readonly code: number;
  readonly text: string;
}

export type DirectRecipient = string | Pick<SMTPServerAddress, 'address' | 'dsn'>;
export type MailParameters = Pick<SMTPServerEnvelope, 'bodyType' | 'smtpUtf8' | 'dsn'>;

const ACCEPTED: DirectReply = { code: 250, text: 'Accepted' };
const CLOSED: DirectReply = { code: 421, text: 'The connection is closed' };

class DirectLink implements ClientLink {
  readonly id: string;
  readonly purpose: Purpose;
  readonly address: string;
  readonly helo: string;
  readonly port = 40_000;
  readonly isSecure = false;
  readonly isBalancers = false;
  name = '';
  user = '';
  envelope = emptyEnvelope();
  transactionNumber = 1;
  pipelined: readonly DirectRecipient[] = [];

  constructor({ id, address, helo = 'client.test', purpose = 'relay' }: DirectClientOptions) {
    this.id = id;
    this.address = address;
    this.helo = helo;
    this.purpose = purpose;
  }

  get protocol(): string {
    return this.user === '' ? 'ESMTP' : 'ESMTPA';
  }

  pipelinedRecipients(): string[] {
    return this.pipelined.map((recipient) => addressOf(recipient).address);
  }
}

export class DirectSmtpClient {
  readonly #reception: Reception;
  readonly #link: DirectLink;
  readonly session: InboundSession;

  constructor(reception: Reception, options: DirectClientOptions) {
    this.#reception = reception;
    this.#link = new DirectLink(options);
    this.session = new InboundSession(reception, this.#link);
  }

  /** Includes the reverse DNS lookup and EHLO. */
  async connect(): Promise<DirectReply> {
    this.#link.name = await this.#reception.options.names.nameOf(this.#link.address);
    if (this.session.isClosed) return CLOSED;
    const refusal = await this.session.connect();
    if (refusal === null) return { code: 220, text: 'ESMTP' };
    const reply = this.#refused('CONNECT', refusal);
    this.disconnect();
    return reply;
  }

  async auth(name: string, password: string): Promise<DirectReply> {
    if (this.session.isClosed) return CLOSED;
    if (this.#link.user !== '') return this.#outOfOrder('AUTH', 'No identity changes permitted');
    const user = await this.session.auth('PLAIN', name, password);
    if (user instanceof SmtpReply) return this.#refused('AUTH', user);
    this.#link.user = user;
    return { code: 235, text: 'Authentication successful' };
  }

  async mail(from: string, parameters: MailParameters = {}): Promise<DirectReply> {
    const link = this.#link;
    if (this.session.isClosed) return CLOSED;
    if (link.envelope.mailFrom) return this.#outOfOrder('MAIL', 'nested MAIL command', from);
    link.envelope = { ...emptyEnvelope(), ...parameters };
    const sender = addressOf(from);
    const refusal = await this.session.mail(sender);
    if (refusal !== null) return this.#refused('MAIL', refusal, from);
    link.envelope.mailFrom = sender;
    return ACCEPTED;
  }

  async rcpt(to: DirectRecipient): Promise<DirectReply> {
    const { mailFrom, rcptTo } = this.#link.envelope;
    const recipient = addressOf(to);
    const given = recipient.address;
    if (this.session.isClosed) return CLOSED;
    if (!mailFrom) return this.#outOfOrder('RCPT', 'need MAIL command', given);
    const refusal = await this.session.rcpt(recipient);
    if (refusal !== null) return this.#refused('RCPT', refusal, given);
    const earlier = rcptTo.findIndex(
      ({ address }) => address.toLowerCase() === given.toLowerCase(),
    );
    rcptTo[earlier < 0 ? rcptTo.length : earlier] = recipient;
    return ACCEPTED;
  }

  /** Sends MAIL and the RCPT commands in one packet. Resolves with a reply for each command. */
  async pipeline(
    from: string,
    to: readonly DirectRecipient[],
    parameters: MailParameters = {},
  ): Promise<DirectReply[]> {
    this.#link.pipelined = to;
    const replies = [await this.mail(from, parameters)];
    for (const [at, recipient] of to.entries()) {
      this.#link.pipelined = to.slice(at + 1);
      replies.push(await this.rcpt(recipient));
    }
    return replies;
  }

  /** To hang up within the data, call disconnect() or throw from the iterable. */
  async data(message: Buffer | AsyncIterable<Buffer>): Promise<DirectReply> {
    const link = this.#link;
    if (this.session.isClosed) return CLOSED;
    if (link.envelope.rcptTo.length === 0) return this.#outOfOrder('DATA', 'need RCPT command');
    const text = await this.session.data({ chunks: this.#chunksOf(message), abort() {} });
    const reply = text instanceof SmtpReply ? this.#refused('DATA', text) : { code: 250, text };
    link.transactionNumber += 1;
    this.reset();
    return reply;
  }

  /** RSET. */
  reset(): void {
    this.#link.envelope = emptyEnvelope();
  }

  /** A pending command still resolves, although a real client would not get its reply. */
  disconnect(): void {
    if (!this.session.isClosed) this.session.close();
  }

  async *#chunksOf(message: Buffer | AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    try {
      for await (const chunk of Buffer.isBuffer(message) ? [message] : message) {
        if (this.session.isClosed) break;
        yield chunk;
      }
    } catch {
      this.disconnect();
    }
    if (this.session.isClosed) throw new Error('Connection closed before the end of the message');
  }

  #outOfOrder(verb: string, text: string, address = ''): DirectReply {
    return this.#refused(verb, new SmtpReply(503, `Error: ${text}`), address);
  }

  #refused(verb: string, { responseCode: code, message }: SmtpReply, address = ''): DirectReply {
    this.session.noteRefusal({ verb, address }, code, message);
    if (code === 421) this.disconnect();
    return { code, text: message };
  }
}

function emptyEnvelope(): SMTPServerEnvelope {
  return { mailFrom: false, rcptTo: [], bodyType: '7bit', smtpUtf8: false };
}

function addressOf(given: DirectRecipient): SMTPServerAddress {
  return typeof given === 'string' ? { address: given, args: false } : { ...given, args: false };
}
