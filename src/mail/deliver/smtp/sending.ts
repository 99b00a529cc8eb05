// Runs one SMTP or LMTP transaction. Each reply counts for the recipients that it answers, whatever
// happens to the connection afterwards.

import { assert } from '../../../base/assert.js';
import { reasonOf } from '../../../base/errors.js';
import { asciiDomain, isAscii } from '../../address/domains.js';
import {
  type DsnRequest,
  mailParameters,
  rcptParameters,
  recipientDsn,
} from '../../message/dsn.js';
import { isSevenBit, MimeNestingError, toSevenBit } from '../../message/seven-bit.js';
import type { RecipientFailure } from '../../queue/queue.js';
import type { TransactionStage } from '../../reply-causes.js';
import {
  kindOfReply,
  type RecipientRefusal,
  type RefusalKind,
  UNANSWERED,
} from '../replies/refusal.js';
import type { PhaseTimeouts } from './phase-limits.js';
import {
  isPositive,
  isRefusal,
  requirePositive,
  type ServerReply,
  UnexpectedReplyError,
} from './replies.js';
import { AbortedSessionError, type SmtpClient } from './smtp-client.js';

export interface OutgoingMessage {
  readonly from: string;
  readonly to: readonly string[];
  readonly eightBit: boolean;
  /** The body is known to be ASCII, so it need not be read twice for a server without 8BITMIME. */
  readonly isAscii?: boolean;
  /** Whether the header is in UTF-8, which only servers with SMTPUTF8 understand. */
  readonly hasUtf8Header: boolean;
  readonly sizeBytes: number;
  readonly dsn: DsnRequest;
  /** The number of this delivery attempt. Default: 1 */
  readonly attempt?: number;
  /** Called for each transmission; yields the message from its start. */
  readonly body: () => AsyncIterable<Buffer>;
  /** Called right before the end of the data. If it rejects, the transmission is aborted. */
  readonly beforeEnd?: () => Promise<void>;
  /** Called when the end of the data is sent. From then on the server may accept the message. */
  readonly onEnd: () => void;
  /** Called before each transaction, with the recipients that it offers. */
  readonly onTransaction?: (to: readonly string[], session: ServerSession) => void;
}

export interface ServerSession {
  readonly server: string;
  /** Protocol version and cipher; empty for plaintext. */
  readonly tls: string;
  /** How many recipients the transaction has. */
  readonly recipients: number;
  /** When the transaction began, as Unix time in ms. */
  readonly startedAt: number;
  readonly isBackup: boolean;
  /** The name under which the scheduler knows the servers. */
  readonly destination?: string;
  /** Only for the mail of a pool. */
  readonly sourceAddress?: string | undefined;
}

export interface SendResult {
  readonly accepted: readonly string[];
  readonly refused: readonly RecipientRefusal[];
  /** The reply to the message; empty if every recipient was refused. */
  readonly reply: string;
  /** Replies by accepted recipient. They differ with LMTP, or if several servers replied. */
  readonly replies?: ReadonlyMap<string, string>;
  /** True if the server supports DSN and takes over notifying the sender. */
  readonly notifies: boolean;
}

/** The same failure for all recipients. */
export function allRefused(to: readonly string[], kind: RefusalKind, reason: string): SendResult {
  const refused = to.map((one) => ({ to: one, ...kind, reason }));
  return { accepted: [], refused, reply: '', notifies: false };
}

export class UnreadableBodyError extends Error {
  override readonly name = 'UnreadableBodyError';
}

const START_DATA = 354;
/** The server is closing the connection. This reply can answer any command. */
const CLOSING = 421;
const ILLEGAL_ADDRESS_CHARS = /[\r\n<>]/;
const NO_UTF8_HEADER = '5.6.9 the server does not accept non-ASCII headers (SMTPUTF8)';
const NO_SMTPUTF8 = '5.6.7 the server does not accept non-ASCII addresses (SMTPUTF8)';

export class MailTransaction {
  readonly #smtp: SmtpClient;
  readonly #message: OutgoingMessage;
  readonly #deliveryReplies = new Map<string, string>();
  readonly #refusals = new Map<string, RecipientRefusal>();
  readonly #acceptedAtRcpt: string[] = [];
  /** The number of pipelined commands whose replies have not been read. */
  #unreadReplies = 0;
  stage: TransactionStage = 'mail';
  /** Recipients that the server refused, or left unanswered, before it received any data. */
  refusedBeforeData: readonly string[] = [];

  constructor(smtp: SmtpClient, message: OutgoingMessage) {
    this.#smtp = smtp;
    this.#message = message;
  }

  get dataStarted(): boolean {
    return this.stage === 'message';
  }

  /**
   * Rejects if one failure applies to all recipients. Closes the connection if it cannot carry
   * another transaction.
   */
  async run(): Promise<SendResult> {
    for (const to of this.#message.to) {
      const obstacle = this.#localRefusalFor(to);
      if (obstacle !== null)
        this.#refusals.set(to, { to, ...kindOfReply(obstacle.code), reason: obstacle.reason });
    }
    const offered = [...new Set(this.#message.to)].filter((to) => !this.#refusals.has(to));
    try {
      if (offered.length > 0 && (await this.#sendEnvelope(offered))) await this.#sendData();
    } catch (error) {
      const { is, code } = kindOfError(error);
      if (is === 'unanswered' || code === CLOSING || this.dataStarted) this.#smtp.close();
      this.#failUnanswered(offered, error);
    } finally {
      this.#smtp.isUnanswered = false;
      if (this.#unreadReplies > 0) await this.#skipPipelined();
    }
    this.refusedBeforeData = offered.filter(
      (to) => !this.dataStarted || !this.#acceptedAtRcpt.includes(to),
    );
    return {
      accepted: [...this.#deliveryReplies.keys()],
      refused: [...this.#refusals.values()].map((refusal) =>
        this.#isRecipientLimit(refusal) ? { ...refusal, ...kindOfReply(452) } : refusal,
      ),
      reply: [...this.#deliveryReplies.values()].at(-1) ?? '',
      replies: this.#deliveryReplies,
      notifies: this.#smtp.offers('DSN'),
    };
  }

  /** Why the message cannot be offered to this server for a recipient; null if it can. */
  #localRefusalFor(to: string): Omit<RecipientFailure, 'to'> | null {
    const { from, hasUtf8Header } = this.#message;
    if (to === '' || ILLEGAL_ADDRESS_CHARS.test(from + to)) {
      return { code: 553, reason: '5.1.3 the sender or recipient address is invalid' };
    }
    if (this.#smtp.offers('SMTPUTF8')) return null;
    if (hasUtf8Header) return { code: 550, reason: NO_UTF8_HEADER };
    return needsUtf8(from) || needsUtf8(to) ? { code: 553, reason: NO_SMTPUTF8 } : null;
  }

  /** Sends MAIL, RCPT and DATA. False if the server refused every recipient. */
  async #sendEnvelope(recipients: readonly string[]): Promise<boolean> {
    const bytesMax = Number(this.#smtp.parametersOf('SIZE')[0]);
    if (bytesMax > 0 && this.#message.sizeBytes > bytesMax) {
      const text = `5.3.4 the message exceeds the server's size limit of ${bytesMax}`;
      throw new UnexpectedReplyError({ code: 552, text });
    }
    const mail = this.#mailCommand(recipients);
    const rcpts = new Map(recipients.map((to) => [to, this.#rcptCommand(to)]));
    if (this.#smtp.offers('PIPELINING')) {
      const commands = [mail, ...rcpts.values(), 'DATA'];
      this.#smtp.write(commands);
      this.#unreadReplies = commands.length;
    }
    requirePositive(await this.#replyTo(mail, 'mailMs'));
    this.stage = 'rcpt';
    for (const [to, command] of rcpts) {
      const reply = await this.#replyTo(command, 'rcptMs');
      if (isPositive(reply)) this.#acceptedAtRcpt.push(to);
      else this.#recordRefusal(to, reply);
    }
    if (this.#acceptedAtRcpt.length === 0) return false;
    this.stage = 'data';
    const reply = await this.#replyTo('DATA', 'dataMs');
    if (reply.code === START_DATA) return true;
    if (isRefusal(reply)) throw new UnexpectedReplyError(reply);
    // The replies are out of step, so the next 250 would not acknowledge this message.
    throw new Error(`DATA was answered with ${reply.text}`);
  }

  async #sendData(): Promise<void> {
    const smtp = this.#smtp;
    this.stage = 'message';
    if (!(await smtp.writeData(this.#encodedBody()))) {
      const reply = await smtp.read('blockMs');
      if (isRefusal(reply)) throw new UnexpectedReplyError(reply);
      throw new Error(`the server replied before the end of the data: ${reply.text}`);
    }
    assert(this.#unreadReplies === 0, 'the next reply is the one to the data');
    smtp.isUnanswered = true;
    this.#message.onEnd();
    const common = smtp.isLmtp ? null : requirePositive(await smtp.read('endMs'));
    for (const to of this.#acceptedAtRcpt) {
      const reply = common ?? (await smtp.read('endMs'));
      if (isPositive(reply)) this.#deliveryReplies.set(to, oneLine(reply.text));
      else this.#recordRefusal(to, reply);
    }
  }

  /** Sends the command first, unless it was pipelined. */
  #replyTo(command: string, phase: keyof PhaseTimeouts): Promise<ServerReply> {
    if (this.#unreadReplies === 0) return this.#smtp.ask(command, phase);
    this.#unreadReplies -= 1;
    return this.#smtp.read(phase);
  }

  /** Reads the replies that no longer affect the result, so that the connection can be reused. */
  async #skipPipelined(): Promise<void> {
    for (; this.#unreadReplies > 0; this.#unreadReplies -= 1) {
      const reply = await this.#smtp.read('dataMs').catch(() => null);
      if (reply === null || reply.code === START_DATA || reply.code === CLOSING) this.#smtp.close();
    }
  }

  /** Throws if the reply concerns the whole session. */
  #recordRefusal(to: string, reply: ServerReply): void {
    if (!isRefusal(reply) || reply.code === CLOSING) throw new UnexpectedReplyError(reply);
    this.#refusals.set(to, {
      to,
      ...kindOfReply(reply.code),
      reason: oneLine(reply.text),
      stage: this.stage,
    });
  }

  /** Applies `error` to the recipients without a reply of their own, or rethrows it for all. */
  #failUnanswered(offered: readonly string[], error: unknown): void {
    const unanswered = offered.filter(
      (to) => !this.#deliveryReplies.has(to) && !this.#refusals.has(to),
    );
    const isLocal = error instanceof AbortedSessionError || error instanceof UnreadableBodyError;
    const isForAll = isLocal
      ? this.#deliveryReplies.size === 0
      : unanswered.length === offered.length;
    const isTooNested = error instanceof MimeNestingError;
    if (isForAll && !isTooNested) throw error;
    const kind = isTooNested ? kindOfReply(554) : kindOfError(error);
    const reason = isTooNested ? `5.6.5 ${error.message}` : errorTextOf(error);
    for (const to of unanswered) this.#refusals.set(to, { to, ...kind, reason, stage: this.stage });
  }

  /**
   * Some servers reply 552 to RCPT for "too many recipients", which is temporary (RFC 5321,
   * 4.5.3.1.10). A full mailbox repeats its 552 once the other recipients are delivered. If the
   * transaction broke off, they may never be, so a mailbox status (5.2.x) is final.
   */
  #isRecipientLimit({ to, code, reason }: RecipientFailure): boolean {
    if (code !== 552 || this.#acceptedAtRcpt.length === 0 || this.#acceptedAtRcpt.includes(to))
      return false;
    return this.dataStarted || !/^552[ -]5\.2\./.test(reason);
  }

  #mailCommand(recipients: readonly string[]): string {
    const { from, eightBit, hasUtf8Header, sizeBytes, dsn } = this.#message;
    let command = `MAIL FROM:<${asciiDomain(from)}>`;
    if (hasUtf8Header || needsUtf8(from) || recipients.some(needsUtf8)) command += ' SMTPUTF8';
    if (eightBit && this.#smtp.offers('8BITMIME')) command += ' BODY=8BITMIME';
    if (sizeBytes > 0 && this.#smtp.offers('SIZE')) command += ` SIZE=${sizeBytes}`;
    return this.#smtp.offers('DSN') ? command + mailParameters(dsn) : command;
  }

  #rcptCommand(to: string): string {
    const command = `RCPT TO:<${asciiDomain(to)}>`;
    if (!this.#smtp.offers('DSN')) return command;
    return command + rcptParameters(recipientDsn(this.#message.dsn, to));
  }

  async *#encodedBody(): AsyncGenerator<Buffer> {
    const { body } = this.#message;
    try {
      const canSendAsIs =
        this.#message.isAscii || this.#smtp.offers('8BITMIME') || (await isSevenBit(body()));
      yield* canSendAsIs ? body() : toSevenBit(body(), this.#smtp.clock);
      await this.#message.beforeEnd?.();
    } catch (error) {
      throw error instanceof MimeNestingError ? error : new UnreadableBodyError(reasonOf(error));
    }
  }
}

function needsUtf8(address: string): boolean {
  return !isAscii(asciiDomain(address));
}

export function kindOfError(error: unknown): RefusalKind {
  return error instanceof UnexpectedReplyError ? error.kind : UNANSWERED;
}

/** The server's reply if there was one, otherwise what happened to the connection. */
export function errorTextOf(error: unknown): string {
  return oneLine(reasonOf(error));
}

/** Replies are truncated, because one is stored per recipient. */
const REPLY_LENGTH_MAX = 500;

export function oneLine(text: string): string {
  return text
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, REPLY_LENGTH_MAX);
}
