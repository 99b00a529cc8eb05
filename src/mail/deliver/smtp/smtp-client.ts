// Extends nodemailer's SMTP client with access to the server's extensions, per-recipient RCPT
// parameters, and a timeout for each phase.

import type { Readable } from 'node:stream';
import { TLSSocket } from 'node:tls';
import SMTPConnection, {
  type SMTPConnectionOptions,
  type SMTPConnectionSendInfo,
  type SMTPEnvelope,
} from 'nodemailer/lib/smtp-connection';
import type { DataWriter } from './data-writer.js';
import type { PhaseLimits } from './phase-limits.js';

/** Private members of the pinned nodemailer version. next-hop.test.ts fails if they change. */
interface Internals {
  readonly _supportedExtensions: readonly string[];
  readonly _responseActions: ((reply: string) => void)[];
  /** The envelope of the last message. */
  readonly _envelope: {
    readonly accepted: readonly string[];
    readonly rejectedErrors: readonly unknown[];
  };
  readonly _pendingSend: false | { readonly onStreamError: (error: unknown) => void };
  /** Deadline for connecting, the greeting and STARTTLS; 0 disables it. */
  _connectionDeadline: number;
  _onConnect(): void;
  _actionLMTPStream(recipient: string, isLast: boolean, reply: string, done: unknown): void;
  _sendCommand(line: string, logged?: string): void;
  _actionSMTPStream(reply: string, done: unknown): void;
}

/** How long a server may take to close its side of a connection. */
const CLOSE_MS = 1_000;

const inherited = SMTPConnection.prototype as unknown as Internals;

export class SmtpClient extends SMTPConnection {
  /** Called with an LMTP server's reply to the data, once per recipient. */
  onLmtpReply: (recipient: string, reply: string) => void = () => {};
  readonly #limits: PhaseLimits;
  #rcptParameters: readonly string[] = [];
  #recipients = 0;
  #hasUtf8Header = false;
  #phase: keyof PhaseLimits = 'connectMs';

  constructor(options: SMTPConnectionOptions, limits: PhaseLimits) {
    super({
      ...options,
      connectionTimeout: limits.connectMs,
      greetingTimeout: limits.greetingMs,
      socketTimeout: limits.greetingMs,
    });
    this.#limits = limits;
  }

  /** Null without TLS. */
  get tlsSocket(): TLSSocket | null {
    return this._socket instanceof TLSSocket ? this._socket : null;
  }

  /** True if the server advertised this extension in its EHLO reply. */
  offers(extension: string): boolean {
    return (this as unknown as Internals)._supportedExtensions.includes(extension);
  }

  /** Sets the next message's RCPT parameters, in recipient order, each with a leading space. */
  setRcptParameters(parameters: readonly string[]): void {
    this.#rcptParameters = parameters;
    this.#recipients = 0;
  }

  /** Requests SMTPUTF8 for the next message. nodemailer infers it only from addresses. */
  setUtf8Header(hasUtf8Header: boolean): void {
    this.#hasUtf8Header = hasUtf8Header;
  }

  /** Whether connect() has failed with `error` after the server had offered STARTTLS. */
  failedInTls(error: unknown): boolean {
    return this.upgrading === true || (error as { command?: string }).command === 'STARTTLS';
  }

  /** The RCPT rejections that preceded the `error` of send(). */
  refusalsBefore(error: unknown): readonly unknown[] {
    const { command = '' } = error as { command?: string };
    return command === 'RCPT TO' || command === 'DATA' ? this.refusals : [];
  }

  /** The refusals of single recipients in the current transaction. */
  get refusals(): readonly unknown[] {
    return (this as unknown as Internals)._envelope.rejectedErrors;
  }

  /** Sends QUIT if the session is still open, and resolves when the socket is closed. */
  disconnect(): Promise<void> {
    const socket = this._socket;
    if (!socket || socket.destroyed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => socket.destroy(), CLOSE_MS);
      socket.once('close', () => {
        clearTimeout(timer);
        resolve();
      });
      if (!this.destroyed) this.quit();
    });
  }

  /** True if all data has been sent and the final reply is outstanding. */
  get isUnanswered(): boolean {
    return this.#phase === 'endMs';
  }

  /** Switches to the inactivity timeout of `phase`. */
  enter(phase: keyof PhaseLimits): void {
    this.#phase = phase;
    const socket = this._socket;
    const limitMs = this.#limits[phase];
    // Each phase begins with a read or a write, which restarts the socket's timer.
    if (socket && socket.timeout !== limitMs) socket.setTimeout(limitMs);
  }

  /** Like send(), but `data` writes the message to the socket itself. */
  transmit(
    envelope: SMTPEnvelope,
    data: DataWriter,
    done: (error: Error | null, info: SMTPConnectionSendInfo) => void,
  ): void {
    // nodemailer calls pipe() when the server has accepted DATA.
    const pipe = (): void => {
      const pending = (this as unknown as Internals)._pendingSend;
      if (pending && this._socket) data.writeTo(this._socket).catch(pending.onStreamError);
    };
    this.send(envelope, { pipe } as unknown as Readable, done);
  }

  /** Sends a command of our own between messages. `done` gets the reply, whatever it says. */
  ask(line: string, done: (error: null, reply: string) => void): void {
    (this as unknown as Internals)._responseActions.push((reply) => done(null, reply));
    this._sendCommand(line);
  }

  /** Called by nodemailer once for each recipient. Its own parameters are the same for all. */
  _getDsnRcptToArgs(): string {
    this.#recipients += 1;
    return this.#rcptParameters[this.#recipients - 1] ?? '';
  }

  /** Clears nodemailer's connect deadline, which would otherwise also limit the later phases. */
  _onConnect(): void {
    (this as unknown as Internals)._connectionDeadline = 0;
    inherited._onConnect.call(this);
  }

  /** Called by nodemailer for each message. Only expects the replies: transmit() needs no stream. */
  _createSendStream(done: unknown): object {
    const internals = this as unknown as Internals;
    const { _responseActions: expected, _envelope: envelope } = internals;
    if (!this.options.lmtp) {
      expected.push((reply) => internals._actionSMTPStream(reply, done));
      return {};
    }
    for (const [at, recipient] of envelope.accepted.entries()) {
      const isLast = at === envelope.accepted.length - 1;
      expected.push((reply) => {
        // nodemailer forgets these replies if the connection fails before the last.
        this.onLmtpReply(recipient, reply);
        internals._actionLMTPStream(recipient, isLast, reply, done);
      });
    }
    return {};
  }

  /** Called by nodemailer for each command. */
  _sendCommand(line: string, logged?: string): void {
    this.enter(this.#phaseOf(line));
    const lacksUtf8 = /^MAIL FROM:[^>]*>(?! SMTPUTF8)/.test(line) && this.#hasUtf8Header;
    inherited._sendCommand.call(this, lacksUtf8 ? `${line} SMTPUTF8` : line, logged);
  }

  #phaseOf(line: string): keyof PhaseLimits {
    if (line.startsWith('RCPT ')) return 'rcptMs';
    if (line !== 'DATA') return 'mailMs';
    // With PIPELINING the replies to RCPT are still to come.
    return this.offers('PIPELINING') ? 'rcptMs' : 'dataMs';
  }
}
