// What a client has reached in its session. Another node gets there when the same commands are
// repeated. A password is only kept until the login is over.

import type { NodeReply } from './reply.js';
import { SentData } from './sent-data.js';

export class KnownSession {
  /** Whether the client uses TLS. */
  readonly tls: boolean;
  /** EHLO or HELO; empty before. */
  hello = '';
  user = '';
  /** The lines of a login that is not over. */
  login: string[] = [];
  /** Empty outside of a transaction. */
  mail = '';
  /** RCPT by address: if one comes again, the last counts. */
  readonly recipients = new Map<string, string>();
  /** What the client has sent of a message, without the last part; null outside of one. */
  data: SentData | null = null;
  /** Messages that were answered since the client has connected. */
  messages: number;

  constructor(tls: boolean, messages: number) {
    this.tls = tls;
    this.messages = messages;
  }

  /** MAIL and RCPT. */
  get envelope(): readonly string[] {
    return this.mail === '' ? [] : [this.mail, ...this.recipients.values()];
  }

  /** Takes notice of how a node has answered a line. */
  note(line: string, { code }: NodeReply): void {
    const verb = line.slice(0, 4).toUpperCase();
    if (this.login.length > 0 || verb === 'AUTH') {
      this.#noteLogin(line, code);
    } else if (code === 354) {
      this.data = new SentData();
    } else if (code === 250 || code === 251) {
      this.#noteSuccess(verb, line);
    }
  }

  /** The message was answered. */
  async endMessage(): Promise<void> {
    this.messages += 1;
    this.#endTransaction();
    await this.discard();
  }

  async discard(): Promise<void> {
    const { data } = this;
    this.data = null;
    await data?.discard();
  }

  #noteLogin(line: string, code: number): void {
    this.login.push(line);
    if (code === 334) return;
    if (code === 235) this.user = userOf(this.login);
    this.login = [];
  }

  #noteSuccess(verb: string, line: string): void {
    if (verb === 'RCPT') {
      this.recipients.set(/<([^>]*)>/.exec(line)?.[1]?.toLowerCase() ?? line, line);
      return;
    }
    if (verb !== 'MAIL' && verb !== 'RSET' && verb !== 'EHLO' && verb !== 'HELO') return;
    this.#endTransaction();
    if (verb === 'MAIL') this.mail = line;
    else if (verb !== 'RSET') this.hello = line;
  }

  #endTransaction(): void {
    this.mail = '';
    this.recipients.clear();
  }
}

/** The user of a successful login with AUTH PLAIN or AUTH LOGIN. */
function userOf([first = '', second = '']: readonly string[]): string {
  const [, method = '', initial = second] = first.trim().split(/\s+/);
  const text = Buffer.from(initial, 'base64').toString();
  if (method.toUpperCase() === 'LOGIN') return text;
  const [authorize = '', authenticate = ''] = text.split('\0');
  return authenticate || authorize;
}
