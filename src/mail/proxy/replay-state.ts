// Records the commands needed to replay a session on another node. A password is kept only until
// the login completes.

import { MessageSpool } from './message-spool.js';
import type { NodeReply } from './reply.js';

export class ReplayState {
  readonly tls: boolean;
  /** The EHLO or HELO command; empty until one succeeds. */
  hello = '';
  user = '';
  /** Unix ms. Tells the next node whether the password may have been revoked since. */
  loginAt = 0;
  /** The lines of an AUTH exchange in progress. */
  login: string[] = [];
  /** The MAIL command; empty outside a transaction. */
  mail = '';
  /** RCPT commands by address. A repeated address replaces the earlier command. */
  readonly recipients = new Map<string, string>();
  /** The message data so far, except the final chunk; null outside DATA. */
  data: MessageSpool | null = null;
  /** The number of messages completed on this connection. */
  messages: number;

  constructor(tls: boolean, messages: number) {
    this.tls = tls;
    this.messages = messages;
  }

  /** The MAIL and RCPT commands of the current transaction. */
  get envelope(): readonly string[] {
    return this.mail === '' ? [] : [this.mail, ...this.recipients.values()];
  }

  /** Updates the state from a command and the node's reply. */
  note(line: string, { code }: NodeReply): void {
    const verb = line.slice(0, 4).toUpperCase();
    if (this.login.length > 0 || verb === 'AUTH') {
      this.#noteLogin(line, code);
    } else if (code === 354) {
      this.data = new MessageSpool();
    } else if (code === 250 || code === 251) {
      this.#noteSuccess(verb, line);
    }
  }

  /** Ends the transaction after the reply to its data. */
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
    if (code === 235) {
      this.user = userOf(this.login);
      this.loginAt = Date.now();
    }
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
