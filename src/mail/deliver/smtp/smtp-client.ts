// One outbound SMTP or LMTP connection: writes commands and data, and reads replies with a timeout
// for each phase. Replies that arrived before the connection failed can still be read.

import { type ConnectionOptions, connect as connectTls, TLSSocket } from 'node:tls';
import type { Clock } from '../../../platform/time/clock.js';
import type { DialedSocket } from '../../platform/dial.js';
import { DataWriter } from './data-writer.js';
import type { PhaseTimeouts } from './phase-limits.js';
import { isPositive, ReplyBuffer, type ServerReply } from './replies.js';

export class HangUpError extends Error {
  override readonly name = 'HangUpError';
}

/** This node closed the connection. */
export class AbortedSessionError extends Error {
  override readonly name = 'AbortedSessionError';
}

const CLOSE_TIMEOUT_MS = 1_000;

export class SmtpClient {
  readonly isLmtp: boolean;
  /** The name in the server's reply to EHLO. */
  serverName = '';
  /** True if all data has been sent and a final reply is outstanding. */
  isUnanswered = false;
  readonly #timeouts: PhaseTimeouts;
  readonly #extensions = new Map<string, readonly string[]>();
  readonly clock: Clock;
  #socket: DialedSocket;
  #replies = new ReplyBuffer();
  #failure: Error | null = null;
  #hasQuit = false;
  /** Called on socket events, so that a pending read or write rechecks whether it is done. */
  #wakeWaiter = (): void => {};

  constructor(socket: DialedSocket, isLmtp: boolean, limits: PhaseTimeouts, clock: Clock) {
    this.isLmtp = isLmtp;
    this.#timeouts = limits;
    this.clock = clock;
    this.#socket = socket;
    this.#attachListeners();
  }

  get tlsSocket(): TLSSocket | null {
    return this.#socket instanceof TLSSocket ? this.#socket : null;
  }

  /** False after a failure, QUIT, or an unsolicited reply such as 421 on an idle connection. */
  get isUsable(): boolean {
    return this.#failure === null && !this.#hasQuit && !this.#replies.hasReply;
  }

  /** True if the server advertised this extension in its last EHLO reply. */
  offers(extension: string): boolean {
    return this.#extensions.has(extension);
  }

  /** The advertised parameters of an extension, in upper case. */
  parametersOf(extension: string): readonly string[] {
    return this.#extensions.get(extension) ?? [];
  }

  connected(): Promise<void> {
    return this.#waitForEvent('connect', 'connectMs', 'Connection timeout');
  }

  startTls(options: ConnectionOptions): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    // An attacker may have injected replies before the handshake (RFC 3207, 4.2).
    this.#replies = new ReplyBuffer();
    this.#socket.off('data', this.#onData);
    this.#socket = connectTls({ ...options, socket: this.#socket });
    this.#attachListeners();
    return this.#waitForEvent('secureConnect', 'greetingMs', 'Timeout in the TLS handshake');
  }

  /** Sends the command and records the extensions in its reply. */
  async hello(verb: 'EHLO' | 'LHLO' | 'HELO', name: string): Promise<ServerReply> {
    const reply = await this.ask(`${verb} ${name}`);
    const lines = reply.text.split('\n').map((line) => line.slice('250-'.length).trim());
    this.serverName = lines[0]?.split(/\s/)[0] ?? '';
    this.#extensions.clear();
    if (verb === 'HELO' || !isPositive(reply)) return reply;
    for (const line of lines.slice(1)) {
      // Old servers write AUTH=LOGIN.
      const [keyword = '', ...parameters] = line.toUpperCase().split(/[\s=]+/);
      this.#extensions.set(keyword, [...this.parametersOf(keyword), ...parameters].slice(0, 100));
    }
    return reply;
  }

  /** Sends the commands in one write. A failure surfaces in read(). */
  write(commands: readonly string[]): void {
    if (this.#failure === null) this.#socket.write(`${commands.join('\r\n')}\r\n`);
  }

  /** The timeout covers the whole reply, so a server cannot extend it by trickling lines. */
  async read(phase: keyof PhaseTimeouts): Promise<ServerReply> {
    const timeout = phase === 'greetingMs' ? 'Greeting never received' : 'Timeout';
    if (!this.#replies.hasReply) await this.#waitFor(() => this.#replies.hasReply, phase, timeout);
    return this.#replies.take()!;
  }

  ask(command: string, phase: keyof PhaseTimeouts = 'mailMs'): Promise<ServerReply> {
    this.write([command]);
    return this.read(phase);
  }

  /**
   * Sends a message and its terminator. Resolves with false if a reply or a connection failure
   * interrupts the data; read() then reports the cause. Rejects if the message cannot be read.
   */
  async writeData(message: AsyncIterable<Buffer>): Promise<boolean> {
    if (!this.isUsable) return false;
    const data = new DataWriter(message);
    this.#socket.setTimeout(this.#timeouts.blockMs);
    try {
      return await new Promise<boolean>((resolve, reject) => {
        this.#wakeWaiter = () => {
          if (!this.isUsable) resolve(false);
        };
        data.writeTo(this.#socket).then(() => resolve(this.#socket.writable), reject);
      });
    } finally {
      data.stop();
      this.#socket.setTimeout(0);
    }
  }

  /** Aborts the session without QUIT. */
  close(): void {
    if (this.#failure !== null) return;
    this.#failure = new AbortedSessionError('the connection was closed');
    this.#socket.end();
    this.#destroySoon();
    this.#wakeWaiter();
  }

  /** Sends QUIT if the session is still open, and resolves when the socket is closed. */
  disconnect(): Promise<void> {
    if (this.#socket.destroyed) return Promise.resolve();
    if (!this.#hasQuit) this.write(['QUIT']);
    this.#hasQuit = true;
    this.#wakeWaiter = () => this.close();
    this.#destroySoon();
    return new Promise((resolve) => this.#socket.once('close', () => resolve()));
  }

  /** Lets the server close first, since it counts the connection towards its limits until then. */
  #destroySoon(): void {
    const socket = this.#socket;
    const timer = this.clock.after(socket.connecting ? 0 : CLOSE_TIMEOUT_MS, () =>
      socket.destroy(),
    );
    socket.once('close', () => timer.cancel());
  }

  #attachListeners(): void {
    const onLost = (error: Error): void => {
      this.#replies.end();
      this.#fail(error);
    };
    const onHangUp = (): void =>
      onLost(this.#failure ?? new HangUpError('Connection closed unexpectedly'));
    this.#socket.on('data', this.#onData);
    this.#socket.on('error', onLost).on('end', onHangUp).on('close', onHangUp);
    this.#socket.on('timeout', () => this.#fail(new Error('Timeout')));
  }

  readonly #onData = (chunk: Buffer): void => {
    if (this.#failure !== null) return;
    this.#replies.add(chunk);
    if (this.#replies.isOverfull) this.#fail(new Error('the reply is too long'));
    else this.#wakeWaiter();
  };

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#socket.destroy();
    this.#wakeWaiter();
  }

  #waitForEvent(name: string, phase: keyof PhaseTimeouts, timeout: string): Promise<void> {
    let hasFired = false;
    this.#socket.once(name, () => {
      hasFired = true;
      this.#wakeWaiter();
    });
    return this.#waitFor(() => hasFired, phase, timeout);
  }

  #waitFor(isDone: () => boolean, phase: keyof PhaseTimeouts, timeout: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.clock.after(this.#timeouts[phase], () => this.#fail(new Error(timeout)));
      this.#wakeWaiter = () => {
        if (isDone()) resolve();
        else if (this.#failure !== null) reject(this.#failure);
        else return;
        timer.cancel();
      };
      this.#wakeWaiter();
    });
  }
}
