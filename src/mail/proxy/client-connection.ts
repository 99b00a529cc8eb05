// A client's socket: reads lines and data, writes replies, and upgrades to TLS. Reads are on
// demand, which gives the client backpressure.

import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import { OperationalError } from '../../base/errors.js';
import type { Clock } from '../../platform/time/clock.js';
import { type Origin, readProxyHeader } from '../receive/adapter/proxy-header.js';
import { batchReply } from '../receive/adapter/reply-batching.js';
import { formatReply, type NodeReply } from './reply.js';

/** The session ends with 421 and this text. */
export class SessionClosedError extends OperationalError {
  constructor(text: string) {
    super('E_SESSION', text);
  }
}

/** The same limit as on the nodes. It allows an AUTH command with a long token. */
const LINE_BYTES_MAX = 16 * 1024;
const CLOSE_TIMEOUT_MS = 5_000;
const LF = 0x0a;
const EMPTY = Buffer.alloc(0);

export class ClientConnection {
  readonly #clock: Clock;
  readonly #idleTimeoutMs: number;
  readonly #onClose: () => void;
  /** Why the TLS handshake failed; null if the client only disconnected or stalled. */
  tlsError: Error | null = null;
  #socket: Socket;
  #unreadInput: Buffer = EMPTY;
  #isAtEof = false;
  #interruptError: SessionClosedError | null = null;
  #wakeWaiter = (): void => {};

  constructor(socket: Socket, clock: Clock, idleMs: number, onClose: () => void) {
    this.#clock = clock;
    this.#idleTimeoutMs = idleMs;
    this.#onClose = onClose;
    this.#socket = socket;
    this.#attachListeners(socket);
  }

  get isSecure(): boolean {
    return this.#socket instanceof TLSSocket;
  }

  get tlsSocket(): TLSSocket | null {
    return this.#socket instanceof TLSSocket ? this.#socket : null;
  }

  get hasInput(): boolean {
    return this.#unreadInput.length > 0 || this.#socket.readableLength > 0;
  }

  /** Reads the next chunk; null at EOF. Rejects with SessionClosedError. */
  async bytes(): Promise<Buffer | null> {
    if (this.#unreadInput.length > 0) return this.#consumeInput(this.#unreadInput.length);
    return this.#readChunk(this.#clock.monotonic() + this.#idleTimeoutMs);
  }

  /** Reads a line without its terminator; null at EOF. Rejects with SessionClosedError. */
  async line(): Promise<string | null> {
    const deadline = this.#clock.monotonic() + this.#idleTimeoutMs;
    for (let from = 0; ;) {
      const end = this.#unreadInput.indexOf(LF, from);
      if ((end < 0 ? this.#unreadInput.length : end) > LINE_BYTES_MAX) {
        throw new SessionClosedError('5.5.2 The line is too long');
      }
      if (end >= 0) return lineOf(this.#consumeInput(end + 1));
      from = this.#unreadInput.length;
      const more = await this.#readChunk(deadline);
      if (more === null) return null;
      this.#unreadInput = Buffer.concat([this.#unreadInput, more]);
    }
  }

  /** The complete lines that have arrived, which the next calls of line() return. */
  *waitingLines(): Generator<string> {
    for (let from = 0; ;) {
      const end = this.#unreadInput.indexOf(LF, from);
      if (end < 0 || end - from > LINE_BYTES_MAX) return;
      yield lineOf(this.#unreadInput.subarray(from, end + 1));
      from = end + 1;
    }
  }

  /** Reads the PROXY header; null if it names no client. Rejects with SessionClosedError. */
  async origin(): Promise<Origin | null> {
    const deadline = this.#clock.monotonic() + this.#idleTimeoutMs;
    for (;;) {
      const header = readProxyHeader(this.#unreadInput);
      const more = header === undefined ? await this.#readChunk(deadline) : null;
      if (more !== null) {
        this.#unreadInput = Buffer.concat([this.#unreadInput, more]);
      } else if (header) {
        this.#consumeInput(header.length);
        return header.origin;
      } else {
        throw new SessionClosedError('5.5.2 Expected a PROXY protocol header');
      }
    }
  }

  unread(bytes: Buffer): void {
    this.#unreadInput = Buffer.concat([bytes, this.#unreadInput]);
  }

  /** Resolves once the socket has drained. Rejects with SessionClosedError. */
  async send(reply: NodeReply): Promise<void> {
    const socket = this.#socket;
    const mayWait = reply.code === 250 && this.#unreadInput.length > 0;
    batchReply(socket, mayWait, () => socket.write(formatReply(reply), 'latin1'));
    const deadline = this.#clock.monotonic() + this.#idleTimeoutMs;
    while (this.#socket.writableNeedDrain && !this.#socket.destroyed)
      await this.#nextEvent(deadline);
  }

  /**
   * Discards buffered plaintext, except with implicit TLS (`isFirst`), where it is the start of the
   * handshake. Rejects with SessionClosedError if the handshake fails.
   */
  async startTls(secureContext: SecureContext, isFirst = false): Promise<void> {
    const plain = this.#socket;
    for (const event of SOCKET_EVENTS) plain.removeAllListeners(event);
    plain.on('error', () => plain.destroy());
    if (isFirst && this.#unreadInput.length > 0) plain.unshift(this.#unreadInput);
    this.#unreadInput = EMPTY;
    const secure = new TLSSocket(plain, { isServer: true, secureContext });
    this.#socket = secure;
    this.#attachListeners(secure);
    secure.once('error', (error) => {
      this.tlsError = error;
    });
    let isReady = false;
    secure.once('secure', () => {
      isReady = true;
      this.#wakeWaiter();
    });
    const deadline = this.#clock.monotonic() + this.#idleTimeoutMs;
    while (!isReady && !this.#isAtEof && this.#interruptError === null)
      await this.#nextEvent(deadline);
    if (!isReady) throw new SessionClosedError('4.7.0 The TLS handshake failed');
  }

  /** Makes pending and future socket reads reject with `over`. */
  interrupt(over: SessionClosedError): void {
    this.#interruptError = over;
    this.#wakeWaiter();
  }

  /** Sends the last reply and closes. What the client still sends is dropped. */
  end(last: NodeReply | null): void {
    const socket = this.#socket;
    if (last !== null && socket.writable) socket.write(formatReply(last), 'latin1');
    socket.removeAllListeners('readable');
    socket.resume();
    socket.end();
    const timer = this.#clock.after(CLOSE_TIMEOUT_MS, () => socket.destroy());
    socket.once('close', () => timer.cancel());
  }

  #attachListeners(socket: Socket): void {
    const wake = (): void => this.#wakeWaiter();
    const end = (): void => {
      this.#isAtEof = true;
      this.#wakeWaiter();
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

  #consumeInput(length: number): Buffer {
    const taken = this.#unreadInput.subarray(0, length);
    this.#unreadInput = this.#unreadInput.subarray(length);
    return taken;
  }

  async #readChunk(deadline: number): Promise<Buffer | null> {
    for (;;) {
      if (this.#interruptError !== null) throw this.#interruptError;
      const bytes = this.#socket.read() as Buffer | null;
      if (bytes !== null || this.#isAtEof) return bytes;
      await this.#nextEvent(deadline);
    }
  }

  async #nextEvent(deadline: number): Promise<void> {
    const left = deadline - this.#clock.monotonic();
    if (left <= 0) throw new SessionClosedError('4.4.2 Idle timeout exceeded');
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(left, resolve);
      this.#wakeWaiter = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

function lineOf(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/\r?\n$/, '');
}

const SOCKET_EVENTS = ['readable', 'drain', 'end', 'error', 'close'];
