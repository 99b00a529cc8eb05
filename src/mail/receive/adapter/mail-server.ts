// Extends smtp-server to tolerate the same non-standard syntax as Postfix, and to report every
// rejected command.

import type { Socket } from 'node:net';
import { SMTPServer, type SMTPServerOptions, type SMTPServerSession } from 'smtp-server';
import { SMTPConnection, type SMTPConnectionOptions } from 'smtp-server/lib/smtp-connection.js';
import { readPath } from '../../address/path.js';
import type { RefusedCommand } from '../refusal-log.js';
import { probeTokenIn } from '../test-probe.js';
import { unescapeAfterBareLf } from './escaped-dots.js';
import { CLOSED_IN_HANDSHAKE, isTlsError } from './handshake-log.js';
import { pipelinedRecipients, type TrackedParser, trackCommands } from './pipelined-recipients.js';
import { batchReply } from './reply-batching.js';

/** What smtp-server's own callbacks do not cover. */
export interface ServerHooks {
  /** `pipelined` lists the recipients that directly follow the connection's current command. */
  onOpen(connection: SMTPConnection, pipelined: () => Iterable<string>): void;
  onRefused(session: SMTPServerSession, command: RefusedCommand, code: number, text: string): void;
  hidesAuth?(): boolean;
  /** Exempts an address from the 100 ms delay with which smtp-server detects early talkers. */
  skipsGreetingDelay(client: string): boolean;
}

type Done = () => void;

export class MailServer extends SMTPServer {
  readonly hooks: ServerHooks;
  /**
   * The server as its connections see it. It inherits everything, but callbacks that are set here
   * stay in place whatever a program assigns to the server.
   */
  readonly view: MailServer = Object.create(this);

  /** `connections` may be shared, so that `maxClients` covers several servers. */
  constructor(options: SMTPServerOptions, connections: Set<SMTPConnection>, hooks: ServerHooks) {
    super(options);
    this.connections = connections;
    this.hooks = hooks;
  }

  override connect(socket: Socket, options?: SMTPConnectionOptions): void {
    const connection = new MailConnection(this.view, socket, options);
    this.connections.add(connection);
    connection.on('error', (error) => this.emit('error', error));
    connection.on('connect', (client) => this.emit('connect', client));
    this.hooks.onOpen(connection, () => connection.pipelinedRecipients());
    connection.init();
    if (!this.hooks.skipsGreetingDelay(connection.remoteAddress)) return;
    // Poll the socket once, so that a TCP health check that has already closed costs no store call.
    setImmediate(() =>
      setImmediate(() => {
        if (socket.readable) connection.connectionReady();
      }),
    );
  }
}

/** Only rejections of these commands are logged, so that junk cannot flood the log. */
const LOGGED_VERBS = ['EHLO', 'HELO', 'AUTH', 'MAIL', 'RCPT', 'DATA'];
const ENHANCED_CODE = /^[245]\.\d{1,3}\.\d{1,3} /;
/** Characters that would act as delimiters in a header or a log line. */
const UNSAFE_HELO_CHARS = /[\s\p{Cc}<>()\\";@]/gu;
const NAME_LENGTH_MAX = 255;

const AUTH_CONTINUATION: RefusedCommand = { verb: 'AUTH', address: '' };

class MailConnection extends SMTPConnection {
  /** False once the connection has closed. */
  declare _parser: TrackedParser | false;
  readonly #hooks: ServerHooks;
  /** The command that is awaiting its reply. */
  #command: RefusedCommand | null = { verb: 'CONNECT', address: '' };
  #hasBegunGreeting = false;
  #hasTlsError = false;

  constructor(server: MailServer, socket: Socket, options?: SMTPConnectionOptions) {
    super(server, socket, options);
    this.#hooks = server.hooks;
  }

  pipelinedRecipients(): Iterable<string> {
    if (!this._parser) return [];
    return pipelinedRecipients(this._parser, (command) => {
      const parsed = this._parseAddressCommand('rcpt to', command);
      return parsed === false || parsed.duplicate ? '' : parsed.address;
    });
  }

  /** smtp-server's timer calls this even if the delay was skipped. */
  override connectionReady(): void {
    if (this.#hasBegunGreeting) return;
    this.#hasBegunGreeting = true;
    super.connectionReady();
  }

  override send(...[code, data, context, onWritten]: Parameters<SMTPConnection['send']>): void {
    const command = this.#command;
    this.#command = null;
    const isEnvelope = command?.verb === 'MAIL' || command?.verb === 'RCPT';
    const input = this._parser ? this._parser.commandInput : null;
    const isPipelined = input !== null && input.offset < input.chunk.length;
    batchReply(this._socket, isEnvelope && isPipelined, () =>
      // The library adds the enhanced code to its own replies (RFC 2034).
      super.send(code, data, ENHANCED_CODE.test(String(data)) ? false : context, onWritten),
    );
    if (command === null || code < 400) return;
    // The session has no envelope until the client is greeted.
    if (this.session.envelope === undefined) this._resetSession();
    this.#hooks.onRefused(this.session, command, code, String(data));
  }

  override _createParser() {
    return trackCommands(unescapeAfterBareLf(super._createParser()));
  }

  override _onError(error: Error): void {
    if (this.#hasTlsError) return;
    this.#hasTlsError = isTlsError(error);
    super._onError(error);
  }

  /** The library reports nothing if a client gives up after STARTTLS. */
  override _onClose(): void {
    if (this._upgrading) {
      this._onError(Object.assign(new Error(CLOSED_IN_HANDSHAKE), { code: 'ERR_TLS_CLOSED' }));
    }
    super._onClose();
  }

  override _onCommand(command: Buffer, callback?: Done): void {
    this.#command = this._nextHandler ? AUTH_CONTINUATION : parseLoggedCommand(command.toString());
    super._onCommand(command, callback);
  }

  /** The library demands a login only where AUTH is supported. `smtp test` needs no login. */
  override _isSupported(name: string): boolean {
    if (name !== 'AUTH') return super._isSupported(name);
    const isProbe = this.#command?.verb === 'MAIL' && probeTokenIn(this.#command.address) !== null;
    return !isProbe && !this.#hooks.hidesAuth?.() && super._isSupported(name);
  }

  override handler_MAIL(command: Buffer, callback: Done): void {
    // Clear any parameters that a rejected MAIL command left behind.
    if (!this.session.envelope.mailFrom) this._resetSession();
    super.handler_MAIL(command, callback);
  }

  override handler_EHLO(command: Buffer, callback: Done): void {
    super.handler_EHLO(sanitizeHelo(command), callback);
  }

  override handler_HELO(command: Buffer, callback: Done): void {
    super.handler_HELO(sanitizeHelo(command), callback);
  }

  override _parseAddressCommand(name: string, command: Buffer | string) {
    const [, verb = '', text = ''] = /^\s*(\w+\s+\w+)\s*:(.*)$/s.exec(command.toString()) ?? [];
    if (verb.replace(/\s+/, ' ').toLowerCase() !== name) return false;
    const path = readPath(text);
    // A quoted local part may contain angle brackets, but delivery refuses them, also in a bounce.
    if (path === null || /[<>]/.test(path.address)) return false;
    const parsed = super._parseAddressCommand(name, `${name}:<> ${path.rest}`);
    return parsed === false ? false : { ...parsed, address: path.address };
  }
}

export function parseLoggedCommand(line: string): RefusedCommand | null {
  const verb = line.slice(0, 5).trimEnd().toUpperCase();
  if (!LOGGED_VERBS.includes(verb)) return null;
  const [, address = ''] = /^(?:MAIL|RCPT)\s[^:]*:\s*(.{1,254})/i.exec(line) ?? [];
  return { verb, address: address.replace(/^<([^>]*)>.*/, '$1') };
}

/** Turns `EHLO HP LaserJet 400` into `EHLO HP?LaserJet?400`. */
function sanitizeHelo(command: Buffer): Buffer {
  const [, verb = '', name = ''] = /^\s*(\S+)\s*(.*?)\s*$/s.exec(command.toString()) ?? [];
  return Buffer.from(`${verb} ${name.replace(UNSAFE_HELO_CHARS, '?').slice(0, NAME_LENGTH_MAX)}`);
}
