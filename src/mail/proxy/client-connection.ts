// A client's socket: reads lines and data, writes replies, and upgrades to TLS. Reads are on
// demand, which gives the client backpressure.

import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { OperationalError } from '../../base/errors.js';
import type { Clock } from '../../platform/clock.js';
import { type Origin, readProxyHeader } from './proxy-header.js';
import { formatReply, type NodeReply } from './reply.js';

/** The session ends with 421 and this text. */
export class SessionClosedError extends OperationalError {
  constructor(text: string) {
    super('E_SESSION', text);
  }
}

/** The same limit as on the nodes. It allows an AUTH command with a long token. */
const LINE_BYTES_MAX = 16 * 1024;
/** How long the client may take to close its side. */
const CLOSE_MS = 5_000;
const LF = 0x0a;
/** The origin for PROXY UNKNOWN. This address has no privileges. */
const UNKNOWN: Origin = { address: '0.0.0.0', port: 0 };
const NOTHING = Buffer.alloc(0);

export class ClientConnection {
  readonly #clock: Clock;
  /** Timeout for reads and for blocked writes. */
  readonly #idleMs: number;
  readonly #onClose: () => void;
  /** Why the TLS handshake failed; null if the client only disconnected or stalled. */
  tlsError: Error | null = null;
  #socket: Socket;
  #rest: Buffer = NOTHING;
  #ended = false;
  #over: SessionClosedError | null = null;
  #wake = (): void => {};

  constructor(socket: Socket, clock: Clock, idleMs: number, onClose: () => void) {
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#onClose = onClose;
    this.#socket = socket;
    this.#listen(socket);
  }

  get isSecure(): boolean {
    return this.#socket instanceof TLSSocket;
  }

  /** True if unread input is buffered. */
  get hasInput(): boolean {
    return this.#rest.length > 0 || this.#socket.readableLength > 0;
  }

  /** Reads the next chunk; null at EOF. Rejects with SessionClosedError. */
  async bytes(): Promise<Buffer | null> {
    if (this.#rest.length > 0) return this.#take(this.#rest.length);
    return this.#read(this.#clock.monotonic() + this.#idleMs);
  }

  /** Reads a line without its terminator; null at EOF. Rejects with SessionClosedError. */
  async line(): Promise<string | null> {
    const deadline = this.#clock.monotonic() + this.#idleMs;
    for (let from = 0; ; ) {
      const end = this.#rest.indexOf(LF, from);
      if ((end < 0 ? this.#rest.length : end) > LINE_BYTES_MAX) {
        throw new SessionClosedError('5.5.2 The line is too long');
      }
      if (end >= 0)
        return this.#take(end + 1)
          .toString('latin1')
          .replace(/\r?\n$/, '');
      from = this.#rest.length;
      const more = await this.#read(deadline);
      if (more === null) return null;
      this.#rest = Buffer.concat([this.#rest, more]);
    }
  }

  /** Reads the header of the PROXY protocol. Rejects with SessionClosedError. */
  async origin(): Promise<Origin> {
    const deadline = this.#clock.monotonic() + this.#idleMs;
    for (;;) {
      const header = readProxyHeader(this.#rest);
      const more = header === undefined ? await this.#read(deadline) : null;
      if (more !== null) {
        this.#rest = Buffer.concat([this.#rest, more]);
      } else if (header) {
        this.#take(header.length);
        return header.origin ?? UNKNOWN;
      } else {
        throw new SessionClosedError('5.5.2 Expected a PROXY protocol header');
      }
    }
  }

  /** Pushes bytes back onto the input. */
  unread(bytes: Buffer): void {
    this.#rest = Buffer.concat([bytes, this.#rest]);
  }

  /** Resolves once the socket has drained. Rejects with SessionClosedError. */
  async send(reply: NodeReply): Promise<void> {
    if (this.#socket.write(formatReply(reply), 'latin1')) return;
    const deadline = this.#clock.monotonic() + this.#idleMs;
    while (this.#socket.writableNeedDrain && !this.#socket.destroyed) await this.#event(deadline);
  }

  /**
   * Discards buffered plaintext, except with implicit TLS (`isFirst`), where it is the start of the
   * handshake. Rejects with SessionClosedError if the handshake fails.
   */
  async startTls(secureContext: SecureContext, isFirst = false): Promise<void> {
    const plain = this.#socket;
    for (const event of EVENTS) plain.removeAllListeners(event);
    plain.on('error', () => plain.destroy());
    if (isFirst && this.#rest.length > 0) plain.unshift(this.#rest);
    this.#rest = NOTHING;
    const secure = new TLSSocket(plain, { isServer: true, secureContext });
    this.#socket = secure;
    this.#listen(secure);
    secure.once('error', (error) => {
      this.tlsError = error;
    });
    let isReady = false;
    secure.once('secure', () => {
      isReady = true;
      this.#wake();
    });
    const deadline = this.#clock.monotonic() + this.#idleMs;
    while (!isReady && !this.#ended) await this.#event(deadline);
    if (!isReady) throw new SessionClosedError('4.7.0 The TLS handshake failed');
  }

  /** Makes pending and future socket reads reject with `over`. */
  interrupt(over: SessionClosedError): void {
    this.#over = over;
    this.#wake();
  }

  /** Sends the last reply and closes. What the client still sends is dropped. */
  end(last: NodeReply | null): void {
    const socket = this.#socket;
    if (last !== null && socket.writable) socket.write(formatReply(last), 'latin1');
    socket.removeAllListeners('readable');
    socket.resume();
    socket.end();
    const timer = this.#clock.after(CLOSE_MS, () => socket.destroy());
    socket.once('close', () => timer.cancel());
  }

  #listen(socket: Socket): void {
    const wake = (): void => this.#wake();
    const end = (): void => {
      this.#ended = true;
      this.#wake();
    };
    socket.on('readable', wake);
    socket.on('drain', wake);
    socket.on('end', end);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      end();
      this.#onClose();
    });
  }

  #take(length: number): Buffer {
    const taken = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return taken;
  }

  async #read(deadline: number): Promise<Buffer | null> {
    for (;;) {
      if (this.#over !== null) throw this.#over;
      const bytes = this.#socket.read() as Buffer | null;
      if (bytes !== null || this.#ended) return bytes;
      await this.#event(deadline);
    }
  }

  /** Waits for the next socket event. */
  async #event(deadline: number): Promise<void> {
    const left = deadline - this.#clock.monotonic();
    if (left <= 0) throw new SessionClosedError('4.4.2 Idle timeout exceeded');
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(left, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

const EVENTS = ['readable', 'drain', 'end', 'error', 'close'];
