// Runs one SMTP or LMTP transaction through nodemailer and interprets the replies.

import type { SMTPConnectionSendInfo, SMTPEnvelope } from 'nodemailer/lib/smtp-connection';
import { reasonOf } from '../../../base/errors.js';
import { asciiDomain, isAscii } from '../../address/domains.js';
import { type DsnRequest, rcptParameters, recipientDsn } from '../../message/dsn.js';
import { isSevenBit, MimeNestingError, toSevenBit } from '../../message/seven-bit.js';
import type { RecipientFailure } from '../../queue/queue.js';
import { DataWriter } from './data-writer.js';
import type { SmtpClient } from './smtp-client.js';

export interface Outgoing {
  readonly from: string;
  readonly to: readonly string[];
  readonly eightBit: boolean;
  /** The body is known to be ASCII, so it need not be read twice for a server without 8BITMIME. */
  readonly isAscii?: boolean;
  /** Whether the header is in UTF-8, which only servers with SMTPUTF8 understand. */
  readonly hasUtf8Header: boolean;
  readonly sizeBytes: number;
  readonly dsn: DsnRequest;
  /** Called for each transmission; yields the message from its start. */
  readonly body: () => AsyncIterable<Buffer>;
  /** Called when the end of the data is sent. From then on the server may accept the message. */
  readonly onEnd: () => void;
}

export interface RecipientRefusal extends RecipientFailure {
  /** The server that refused the recipient or failed, for the bounce. */
  readonly server?: string;
}

export interface SendResult {
  readonly accepted: readonly string[];
  readonly refused: readonly RecipientRefusal[];
  /** The reply to the message; empty if every recipient was refused. */
  readonly reply: string;
  /** True if the server supports DSN and takes over notifying the sender. */
  readonly notifies: boolean;
}

/** The same failure for all recipients. Code 0 stands for no reply. */
export function allRefused(to: readonly string[], code: number, reason: string): SendResult {
  const refused = to.map((one) => ({ to: one, code, reason }));
  return { accepted: [], refused, reply: '', notifies: false };
}

export class Sending {
  readonly connection: SmtpClient;
  readonly #message: Outgoing;
  dataStarted = false;
  /** Recipients in the result that the server refused at RCPT or DATA. */
  refusedBeforeData: readonly string[] = [];

  constructor(connection: SmtpClient, message: Outgoing) {
    this.connection = connection;
    this.#message = message;
  }

  /** Rejects with the error of the connection if the recipients have no replies of their own. */
  async run(): Promise<SendResult> {
    const { from, to, hasUtf8Header } = this.#message;
    const notifies = this.connection.offers('DSN');
    const hasUtf8 = this.connection.offers('SMTPUTF8');
    if (hasUtf8Header && !hasUtf8) return { ...allRefused(to, 550, NO_UTF8_HEADER), notifies };
    const isPossible = hasUtf8
      ? () => true
      : (address: string) => isAscii(asciiDomain(from)) && isAscii(asciiDomain(address));
    const possible = to.filter(isPossible);
    const impossible = to
      .filter((address) => !isPossible(address))
      .map((address) => ({ to: address, code: 553, reason: NO_SMTPUTF8 }));
    if (possible.length === 0) return { accepted: [], refused: impossible, reply: '', notifies };
    const { accepted, refused, reply } = await this.#send(possible);
    return { accepted, refused: [...refused, ...impossible], reply, notifies };
  }

  async #send(to: readonly string[]): Promise<Omit<SendResult, 'notifies'>> {
    const recipients = new Map(to.map((address) => [asciiDomain(address), address]));
    const given = (address: string): string => recipients.get(address) ?? address;
    const asFailure = (error: unknown): RecipientFailure => {
      const { recipient = '' } = error as SmtpFailure;
      return { to: given(recipient), code: codeOf(error), reason: textOf(error) };
    };
    const atRcpt = (error: unknown): boolean => (error as SmtpFailure).command === 'RCPT TO';
    const lmtpAccepted: string[] = [];
    let lmtpReply = '';
    this.connection.onLmtpReply = (recipient, reply) => {
      if (!reply.startsWith('2')) return;
      lmtpAccepted.push(given(recipient));
      lmtpReply = oneLine(reply);
    };
    const refusalsOf = (errors: readonly unknown[]): RecipientFailure[] => {
      this.refusedBeforeData = errors.filter(atRcpt).map((error) => asFailure(error).to);
      return errors.map((error) =>
        this.dataStarted && atRcpt(error) ? deferIf552(asFailure(error)) : asFailure(error),
      );
    };
    const data = new DataWriter(this.#bytes());
    try {
      const envelope = this.#envelope(recipients);
      const info = await step<SMTPConnectionSendInfo>(this.connection, (done) =>
        this.connection.transmit(envelope, data, done),
      );
      const reply = info.accepted.length === 0 ? '' : lmtpReply || oneLine(info.response);
      const refused = refusalsOf(info.rejectedErrors ?? []);
      return { accepted: info.accepted.map(given), refused, reply };
    } catch (error) {
      if (error instanceof MimeNestingError) return allRefused(to, 554, `5.6.5 ${error.message}`);
      const { connection } = this;
      const code = codeOf(error);
      const isPartial = lmtpAccepted.length > 0;
      const own = refusalsOf(isPartial ? connection.refusals : connection.refusalsBefore(error));
      if (!isPartial && (own.length === 0 || code === 0 || code === 421)) throw error;
      if (!this.dataStarted) this.refusedBeforeData = to;
      const answered = new Set([...lmtpAccepted, ...own.map((refusal) => refusal.to)]);
      const others = to.filter((one) => !answered.has(one));
      const { refused } = allRefused(others, isPartial ? 0 : code, textOf(error));
      return { accepted: lmtpAccepted, refused: [...own, ...refused], reply: lmtpReply };
    } finally {
      data.stop();
    }
  }

  /** `recipients` maps each address on the wire to its original form. */
  #envelope(recipients: ReadonlyMap<string, string>): SMTPEnvelope {
    const { from, eightBit, sizeBytes, dsn } = this.#message;
    this.connection.setUtf8Header(this.#message.hasUtf8Header);
    const envelope: SMTPEnvelope = {
      from: from === '' ? false : asciiDomain(from),
      to: [...recipients.keys()],
      size: sizeBytes,
      use8BitMime: eightBit,
    };
    if (!this.connection.offers('DSN')) return envelope;
    const parameters = (address: string): string => rcptParameters(recipientDsn(dsn, address));
    this.connection.setRcptParameters([...recipients.values()].map(parameters));
    const ret = dsn.full ? 'FULL' : 'HDRS';
    envelope.dsn = { envid: dsn.envid, ...(dsn.full !== undefined && { ret }) };
    return envelope;
  }

  async *#bytes(): AsyncGenerator<Buffer> {
    // nodemailer also accepts 250 here. But then the replies are out of step, and the next 250
    // would not acknowledge this message.
    const reply = String(this.connection.lastServerResponse);
    if (!reply.startsWith('354')) throw new Error(`DATA was answered with ${oneLine(reply)}`);
    this.dataStarted = true;
    this.connection.enter('blockMs');
    const { body } = this.#message;
    const canSendAsIs =
      this.#message.isAscii || this.connection.offers('8BITMIME') || (await isSevenBit(body()));
    yield* canSendAsIs ? body() : toSevenBit(body());
    this.connection.enter('endMs');
    this.#message.onEnd();
  }
}

const NO_UTF8_HEADER = '5.6.9 the server does not accept non-ASCII headers (SMTPUTF8)';
const NO_SMTPUTF8 = '5.6.7 the server does not accept non-ASCII addresses (SMTPUTF8)';

/**
 * Some servers reply 552 for "too many recipients", which is temporary (RFC 5321, 4.5.3.1.10). A
 * full mailbox repeats its 552 on the retry.
 */
function deferIf552(refusal: RecipientFailure): RecipientFailure {
  return refusal.code === 552 ? { ...refusal, code: 452 } : refusal;
}

/** What nodemailer adds to its errors. */
interface SmtpFailure {
  readonly code?: string;
  readonly responseCode?: number;
  readonly response?: string;
  readonly recipient?: string;
  readonly command?: string;
}

/** Reply codes for messages that nodemailer rejects locally, before sending a command. */
const OWN_REFUSALS: Readonly<Record<string, readonly [code: number, enhanced: string]>> = {
  /** Larger than the limit that the server announced. */
  EMESSAGE: [552, '5.3.4'],
  EENVELOPE: [553, '5.1.3'],
};

/** The 4xx or 5xx reply code of an error, or 0 if it has none. */
export function codeOf(error: unknown): number {
  const { response, responseCode = 0, code = '' } = error as SmtpFailure;
  if (response === undefined) return OWN_REFUSALS[code]?.[0] ?? 0;
  return responseCode >= 400 && responseCode < 600 ? responseCode : 0;
}

/** The server's reply if there was one, otherwise what happened to the connection. */
export function textOf(error: unknown): string {
  const { response, code = '' } = error as SmtpFailure;
  // The peer may not be an SMTP server.
  const isReply = /^\d{3}/.test(response ?? '');
  if (response !== undefined) return oneLine(isReply ? response : `no SMTP reply: ${response}`);
  return oneLine(`${OWN_REFUSALS[code]?.[1] ?? ''} ${reasonOf(error)}`);
}

/** Replies are truncated, because one is stored per recipient. */
const TEXT_MAX = 500;

export function oneLine(text: string): string {
  return text
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, TEXT_MAX);
}

/**
 * Promisifies a nodemailer call. A local close never invokes the callback, so `end` rejects too. It
 * does so one turn later, because `end` precedes the callback that carries the real error.
 */
export function step<T = void>(
  connection: SmtpClient,
  start: (done: (error?: Error | null, value?: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const finish = (error?: Error | null, value?: T): void => {
      connection.off('error', finish);
      connection.off('end', ended);
      if (error) reject(error);
      else resolve(value as T);
    };
    const ended = (): void => {
      setImmediate(finish, new Error('the connection was closed'));
    };
    connection.on('error', finish);
    connection.on('end', ended);
    start(finish);
  });
}
