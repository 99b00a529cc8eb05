// An SMTP client that sends exactly the lines it is given.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';

export interface MessageOptions {
  readonly from?: string;
  readonly to?: readonly string[];
  readonly body?: string;
}

/** A raw SMTP client: one line out, one reply (all its lines) in. */
export class SmtpClient {
  #socket: Socket;
  #received = '';
  #waiting: ((reply: string) => void) | null = null;
  #closed = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    this.#listenTo(socket);
  }

  /** Begins TLS. Resolves with the name in the certificate, or null if the handshake fails. */
  async startTls(servername = ''): Promise<unknown> {
    return this.upgrade({ servername }).then(
      (socket) => socket.getPeerCertificate().subject.CN,
      () => null,
    );
  }

  /** Begins TLS, and accepts any certificate. Rejects if the handshake fails. */
  async upgrade(options: ConnectionOptions): Promise<TLSSocket> {
    const socket = connectTls({ ...options, socket: this.#socket, rejectUnauthorized: false });
    this.#socket = socket;
    this.#listenTo(socket);
    await once(socket, 'secureConnect');
    return socket;
  }

  #listenTo(socket: Socket): void {
    socket.on('data', (chunk) => {
      this.#received += chunk.toString('latin1');
      this.#deliver();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#closed = true;
      this.#deliver();
    });
  }

  /** `localAddress` is the source address of the connection. */
  static open(port: number, host = '127.0.0.1', localAddress?: string): SmtpClient {
    return new SmtpClient(connect({ port, host, ...(localAddress && { localAddress }) }));
  }

  /** The next reply; '' when the connection is closed. */
  reply(): Promise<string> {
    return new Promise((resolve) => {
      this.#waiting = resolve;
      this.#deliver();
    });
  }

  async say(line: string): Promise<string> {
    this.#socket.write(`${line}\r\n`, 'latin1');
    return this.reply();
  }

  /** Sends the commands in one write, and returns their replies. */
  async pipeline(commands: readonly string[]): Promise<string[]> {
    this.write(commands.map((command) => `${command}\r\n`).join(''));
    const replies: string[] = [];
    while (replies.length < commands.length) replies.push(await this.reply());
    return replies;
  }

  write(text: string): void {
    this.#socket.write(text, 'latin1');
  }

  /** Runs one mail transaction. Returns the first rejection, or else the final reply. */
  async message(options: MessageOptions = {}): Promise<string> {
    for (const line of [
      `MAIL FROM:<${options.from ?? 'sender@example.org'}>`,
      ...(options.to ?? ['one@example.net']).map((to) => `RCPT TO:<${to}>`),
    ]) {
      const reply = await this.say(line);
      if (!reply.startsWith('2')) return reply;
    }
    const reply = await this.say('DATA');
    if (!reply.startsWith('354')) return reply;
    this.write(options.body ?? 'Subject: test\r\n\r\nhello\r\n');
    return this.say('.');
  }

  end(): void {
    this.#socket.destroy();
  }

  #deliver(): void {
    if (this.#waiting === null) return;
    const end = /^\d{3} .*\r\n/m.exec(this.#received);
    if (end === null && !this.#closed) return;
    const length = end === null ? this.#received.length : end.index + end[0].length;
    const reply = this.#received.slice(0, length);
    this.#received = this.#received.slice(length);
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting(reply);
  }
}

/** Sends one message on a new connection. Returns the last reply, or '' after a disconnect. */
export async function sendOne(
  port: number,
  options: MessageOptions & { readonly host?: string; readonly login?: readonly string[] } = {},
): Promise<string> {
  const client = SmtpClient.open(port, options.host);
  try {
    const greeting = await client.reply();
    if (!greeting.startsWith('220')) return greeting;
    const hello = await client.say('EHLO client.test');
    if (!hello.startsWith('250')) return hello;
    if (options.login !== undefined) {
      const reply = await client.say(`AUTH PLAIN ${btoa(['', ...options.login].join('\0'))}`);
      if (!reply.startsWith('235')) return reply;
    }
    return await client.message(options);
  } finally {
    client.end();
  }
}

/** A message of about this size, in lines of 72 bytes. */
export function largeMessage(bytes: number): string {
  return `Subject: large\r\n\r\n${`${'x'.repeat(70)}\r\n`.repeat(bytes / 72)}`;
}

export function queueIdOf(reply: string): string {
  return /queued as (\S+)/.exec(reply)?.[1] ?? '';
}
