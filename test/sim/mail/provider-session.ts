// A receiver's side of one SMTP connection. It shares no code with the mail programs.

import type { Copy, RefusalCause } from './ledger.js';
import type { Caller, MailHost, Provider, SessionStep } from './provider.js';
import type { SimSocket, SocketPeer } from './socket.js';

const END_OF_DATA = '\r\n.\r\n';
const STEPS: readonly string[] = ['EHLO', 'MAIL', 'RCPT', 'DATA'];

export class ProviderSession implements SocketPeer {
  readonly #provider: Provider;
  readonly #host: MailHost;
  readonly #caller: Caller;
  readonly #socket: SimSocket;
  #input = '';
  #state: 'commands' | 'data' | 'closed' = 'commands';
  /** A reply is being delayed, and further input waits for it. */
  #isBusy = false;
  #from: string | null = null;
  #to: string[] = [];
  #messageCount = 0;
  #transactionCount = 0;
  #startedAt: number;

  constructor(provider: Provider, host: MailHost, caller: Caller, socket: SimSocket) {
    this.#provider = provider;
    this.#host = host;
    this.#caller = caller;
    this.#socket = socket;
    this.#startedAt = provider.loop.now;
    provider.connections.set(socket, caller);
    provider.onConnection();
    socket.accept(this);
    this.#step('greeting', () => {
      const cause = provider.refusalAt('greeting', caller, '') ?? provider.judgeConnection(caller);
      this.#reply(cause === null ? `220 ${host.name} ESMTP` : provider.refuse(cause, caller, host));
      if (cause !== null) this.onClose();
    });
  }

  onData(text: string): void {
    this.#input += text;
    this.#readInput();
  }

  onClose(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#provider.connections.delete(this.#socket);
    this.#socket.hangUp();
  }

  #readInput(): void {
    while (!this.#isBusy && this.#state !== 'closed') {
      const terminator = this.#state === 'data' ? END_OF_DATA : '\r\n';
      const end = this.#input.indexOf(terminator);
      if (end < 0) return;
      const text = this.#input.slice(0, end);
      this.#input = this.#input.slice(end + terminator.length);
      const verb = text.slice(0, 4).toUpperCase();
      if (verb === 'MAIL' && this.#state === 'commands') this.#beginTransaction();
      const run = (): void => this.#reply(this.#command(verb, text));
      if (this.#state === 'data') this.#step('dot', () => this.#endOfData(text));
      else if (STEPS.includes(verb)) this.#step(verb as SessionStep, run);
      else run();
    }
  }

  #beginTransaction(): void {
    if (this.#transactionCount > 0) this.#startedAt = this.#provider.loop.now;
    this.#transactionCount += 1;
  }

  /** Runs `answer` after the step's delay, unless the connection ends first. */
  #step(step: SessionStep, answer: () => void): void {
    const { chance, hangUpRate, loop, ledger, name } = this.#provider;
    this.#provider.onStep(step, this.#caller);
    if (this.#host.state === 'down' || chance.of(hangUpRate)) {
      loop.note(name, `hangs up on ${this.#caller.process} at ${step}`);
      ledger.count(`hang-up at ${step}`);
      if (chance.of(0.5)) this.#socket.fail('ECONNRESET', 'read ECONNRESET');
      this.onClose();
      return;
    }
    const delayMs = this.#provider.delayMs(step, this.#caller);
    if (delayMs === 0) {
      answer();
      return;
    }
    this.#isBusy = true;
    if (delayMs === Infinity) return;
    loop.after(delayMs, () => {
      this.#isBusy = false;
      if (this.#state !== 'closed') answer();
      this.#readInput();
    });
  }

  #command(verb: string, line: string): string {
    const address = /<(.*?)>/.exec(line)?.[1] ?? '';
    switch (verb) {
      case 'EHLO': {
        const pipelining = this.#provider.offersPipelining ? '250-PIPELINING\r\n' : '';
        return `250-${this.#host.name}\r\n${pipelining}250-AUTH PLAIN\r\n250 8BITMIME`;
      }
      case 'AUTH':
        return '235 2.7.0 Authentication successful';
      case 'MAIL':
        return this.#mail(address);
      case 'RCPT':
        return this.#rcpt(address);
      case 'DATA':
        return this.#data();
      case 'RSET':
        this.#reset();
        return '250 2.0.0 Ok';
      case 'QUIT':
        return '221 2.0.0 Bye';
      default:
        return this.#violation(`an unknown command: ${line.slice(0, 40)}`);
    }
  }

  #mail(from: string): string {
    const provider = this.#provider;
    if (this.#from !== null) return this.#violation('MAIL within a transaction');
    if (this.#messageCount >= provider.messagesPerConnection) {
      provider.ledger.count('session limit');
      return '550 5.7.0 Too many messages in this session';
    }
    const cause =
      provider.refusalAt('MAIL', this.#caller, '') ?? provider.judgeSender(this.#caller);
    if (cause !== null) return provider.refuse(cause, this.#caller, this.#host);
    this.#from = from;
    return '250 2.1.0 Ok';
  }

  #rcpt(to: string): string {
    if (this.#from === null) return '503 5.5.1 Need MAIL command';
    const cause =
      this.#provider.refusalAt('RCPT', this.#caller, '') ??
      this.#provider.judgeRecipient(this.#caller, this.#host, this.#from, to);
    if (cause !== null) return this.#provider.refuse(cause, this.#caller, this.#host, to);
    this.#to.push(to);
    return '250 2.1.5 Ok';
  }

  #data(): string {
    if (this.#to.length === 0) return '554 5.5.1 No valid recipients';
    const cause = this.#provider.refusalAt('DATA', this.#caller, '');
    if (cause !== null) return this.#refuseEach(cause, this.#to);
    this.#state = 'data';
    return '354 End data with <CR><LF>.<CR><LF>';
  }

  #refuseEach(cause: RefusalCause, recipients: readonly string[]): string {
    return recipients.map((to) => this.#provider.refuse(cause, this.#caller, this.#host, to))[0]!;
  }

  #endOfData(data: string): void {
    const provider = this.#provider;
    const text = `${data.replaceAll('\r\n.', '\r\n')}\r\n`;
    const from = this.#from!;
    const recipients = this.#to;
    this.#state = 'commands';
    this.#messageCount += 1;
    this.#reset();
    const cause = provider.refusalAt('dot', this.#caller, text) ?? provider.judgeContent(text);
    if (cause !== null) {
      this.#reply(this.#refuseEach(cause, recipients));
      return;
    }
    const tag = /^Message-ID: <([^@>]+)/im.exec(text)?.[1] ?? '';
    const { process, address } = this.#caller;
    const at = provider.loop.now;
    const isAtBackup = provider.isBackup(this.#host);
    const copies = recipients.map(
      (to): Copy => ({ tag, from, to, text, process, at, isAtBackup, isAcknowledged: false }),
    );
    provider.ledger.copies.push(...copies);
    const startedAt = this.#startedAt;
    for (const to of recipients)
      provider.ledger.transmissions.push({ tag, from, to, address, startedAt });
    provider.onCopies(copies);
    const what = from === '' ? `the notice ${tag}` : tag;
    provider.loop.note(provider.name, `takes ${what} from ${process} for ${recipients.join(' ')}`);
    this.#step('final reply', () => {
      for (const copy of copies) copy.isAcknowledged = true;
      this.#reply('250 2.0.0 Ok: queued');
    });
  }

  #reset(): void {
    this.#from = null;
    this.#to = [];
  }

  #violation(what: string): string {
    this.#provider.ledger.violations.push(`protocol: ${this.#caller.process} sent ${what}`);
    return '503 5.5.1 Bad sequence of commands';
  }

  #reply(text: string): void {
    this.#socket.send(`${text}\r\n`);
    if (/^[24]21 /.test(text)) this.onClose();
  }
}
