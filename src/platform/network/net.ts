// TCP connections. The simulator has its own implementation.

import { once } from 'node:events';
import {
  type AddressInfo,
  connect as connectTcp,
  createServer,
  type Server,
  type Socket,
} from 'node:net';
import { limitClients, RESP_REFUSAL } from './descriptors.js';
import { DirectWriter, descriptorOf, readFrom, unsentBytes } from './direct-io.js';
import { LISTEN_BACKLOG } from './listen.js';
import { sendQueueBytes } from './send-queues.js';
import { WriteBacklog } from './write-backlog.js';

export type { Socket };

export interface Connection {
  /** `address:port` of the other side, with IPv6 addresses in brackets. */
  readonly remote: string;
  readonly local: string;
  /** True if the other side is a part of this process, such as the HTTP API. */
  readonly isInProcess?: boolean;
  /** The channel binding, if another shard has encrypted this connection. */
  readonly binding?: string;
  /** Bytes written but not yet taken by the kernel. */
  readonly pendingBytes: number;
  /** Bytes of the current write that are still unsent. Exact even after a partial write. */
  readonly unsentBytes?: number;
  /** Bytes that the kernel holds for the peer; null if unknown. Slow, and never rejects. */
  unacknowledgedBytes?(): Promise<number | null>;
  /** True if written bytes may have been discarded. `pendingBytes` then proves nothing. */
  readonly isBroken?: boolean;
  /** Queues bytes, or a string as latin1. Returns false above the buffer's high-water mark. */
  write(data: string | Uint8Array): boolean;
  /** True if `tryWrite` is available now. It is not with TLS, or behind unsent bytes. */
  readonly canTryWrite?: boolean;
  /** Sends up to `length` bytes without queueing any, and returns their number. */
  tryWrite?(bytes: Buffer, length: number): number;
  /** Queues several buffers for one system call. */
  writev(buffers: readonly Uint8Array[]): boolean;
  /**
   * `run` owns each chunk that it receives. A large chunk is first offered to `absorb` in a buffer
   * that is valid only during the call. If `absorb` returns true, `run` is skipped.
   */
  onData(run: (chunk: Buffer) => void, absorb?: (lent: Buffer) => boolean): void;
  /** Called once, as the last event. `error` is null if the connection was closed normally. */
  onClose(run: (error: Error | null) => void): void;
  onDrain(run: () => void): void;
  /** Called when the peer half-closes. Only for connections accepted with `halfOpen`. */
  onEnd?(run: () => void): void;
  pause(): void;
  resume(): void;
  /** Enables Nagle's algorithm: a short write waits while an earlier one is unacknowledged. */
  coalesceWrites?(): void;
  /** Closes after everything written was sent. */
  end(): void;
  /** Closes at once. */
  destroy(): void;
}

export interface Listener {
  readonly host: string;
  /** The bound port, which the system chooses if 0 was requested. */
  readonly port: number;
  /** Stops accepting; open connections stay open. */
  close(): Promise<void>;
}

export interface ListenAt {
  readonly host: string;
  readonly port: number;
  readonly halfOpen?: boolean;
  /** Returns the TCP keepalive delay for each new connection. 0 disables keepalive. */
  readonly keepAliveSeconds?: () => number;
}

export interface Net {
  /** Rejects with the system's error (EADDRINUSE, EACCES, ...). */
  listen(at: ListenAt, accept: (connection: Connection) => void): Promise<Listener>;
  /** Calls `opened` when connected. Errors are reported by onClose. */
  connect(to: { host: string; port: number }, opened: () => void): Connection;
}

/** Strings from this length on are sent in pieces. For shorter ones, a single write is faster. */
const LONG_TEXT_CHARS = 1_000_000;

/** A connection over a socket, with or without TLS. */
export class SocketConnection implements Connection {
  readonly #socket: Socket;
  #writer: DirectWriter | null;
  #backlog: WriteBacklog | null = null;
  /** True if the Node stream or the backlog may still have buffered output. */
  #hasStreamOutput = false;
  readonly remote: string;
  readonly local: string;
  #error: Error | null = null;
  /** True if `destroy` found nothing left to send. */
  #wasDrained = false;

  constructor(
    socket: Socket,
    remote: string = remoteAddressOf(socket),
    local: string = endpoint(socket.localAddress, socket.localPort),
  ) {
    this.#socket = socket;
    this.#writer = DirectWriter.of(socket);
    this.remote = remote;
    this.local = local;
    socket.on('error', (error) => {
      this.#error = error;
    });
  }

  get pendingBytes(): number {
    const direct = this.#writer?.pendingBytes ?? 0;
    if (!this.#hasStreamOutput) return direct;
    const bytes = this.#backlog?.pendingBytes ?? this.#socket.writableLength;
    this.#hasStreamOutput = bytes > 0;
    return direct + bytes;
  }

  get unsentBytes(): number {
    return unsentBytes(this.#socket) + this.#backlogBytes;
  }

  unacknowledgedBytes(): Promise<number | null> {
    return sendQueueBytes(descriptorOf(this.#socket));
  }

  get #backlogBytes(): number {
    return this.#backlog?.waitingBytes ?? 0;
  }

  get isBroken(): boolean {
    const socket = this.#socket;
    const hasEnded = socket.destroyed || socket.errored !== null;
    return hasEnded && !this.#wasDrained && !socket.writableFinished;
  }

  write(data: string | Uint8Array): boolean {
    const isText = typeof data === 'string';
    if (isText && this.pendingBytes === 0 && this.#writer?.write(data)) return true;
    if (!this.#socket.writable) return true;
    this.#hasStreamOutput = true;
    if (this.#backlogBytes > 0 || (isText && this.#sendsInPieces(data))) {
      this.#backlog ??= new WriteBacklog(this.#socket);
      return this.#backlog.write(data);
    }
    return isText ? this.#socket.write(data, 'latin1') : this.#socket.write(data);
  }

  /**
   * TLS would send only one piece per turn. Without `allowHalfOpen`, the peer's FIN would end the
   * socket before the last piece.
   */
  #sendsInPieces({ length }: string): boolean {
    return length >= LONG_TEXT_CHARS && this.#writer !== null && this.#socket.allowHalfOpen;
  }

  get canTryWrite(): boolean {
    return this.#writer !== null && this.pendingBytes === 0 && this.#socket.writable;
  }

  tryWrite(bytes: Buffer, length: number): number {
    return this.canTryWrite ? this.#writer!.tryWrite(bytes, length) : 0;
  }

  writev(buffers: readonly Uint8Array[]): boolean {
    if (!this.#socket.writable) return true;
    this.#hasStreamOutput = true;
    this.#socket.cork();
    let hasRoom = true;
    const target = this.#backlogBytes > 0 ? this.#backlog! : this.#socket;
    for (const buffer of buffers) hasRoom = target.write(buffer);
    this.#socket.uncork();
    return hasRoom;
  }

  onData(run: (chunk: Buffer) => void, absorb?: (lent: Buffer) => boolean): void {
    readFrom(this.#socket, run, absorb);
  }

  onClose(run: (error: Error | null) => void): void {
    this.#socket.on('close', () => run(this.#error));
  }

  onDrain(run: () => void): void {
    this.#socket.on('drain', () => {
      if (this.#backlogBytes === 0) run();
    });
  }

  onEnd(run: () => void): void {
    this.#socket.on('end', run);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  coalesceWrites(): void {
    this.#socket.setNoDelay(false);
  }

  end(): void {
    this.#writer = null;
    this.#backlog?.flush();
    this.#socket.end();
  }

  destroy(): void {
    this.#wasDrained = !this.isBroken && this.pendingBytes === 0;
    this.#socket.destroy();
  }
}

export const tcp: Net = {
  listen(at, accept) {
    const server = createTcpServer(at, (socket) => accept(new SocketConnection(socket)));
    return listenOn(limitClients(server, RESP_REFUSAL), at);
  },
  connect(to, opened) {
    const socket = connectTcp({ host: to.host, port: to.port, noDelay: true, keepAlive: true });
    socket.once('connect', opened);
    return new SocketConnection(socket, endpoint(to.host, to.port));
  },
};

/** Creates a server whose sockets have the options of `at`. */
export function createTcpServer(at: ListenAt, accept: (socket: Socket) => void): Server {
  const { halfOpen: allowHalfOpen = false, keepAliveSeconds } = at;
  // Enabling keepalive takes several system calls, so only one of the two places does it.
  const keepAlive = keepAliveSeconds === undefined;
  return createServer({ noDelay: true, keepAlive, allowHalfOpen }, (socket) => {
    const seconds = keepAliveSeconds?.() ?? 0;
    if (seconds > 0) socket.setKeepAlive(true, seconds * 1000);
    accept(socket);
  });
}

/** Rejects with the system's error. */
export async function listenOn(server: Server, at: ListenAt): Promise<Listener> {
  const { host } = at;
  await once(server.listen({ host, port: at.port, backlog: LISTEN_BACKLOG }), 'listening');
  const { port } = server.address() as AddressInfo;
  return { host, port, close: () => new Promise((done) => server.close(() => done())) };
}

/** `address:port` of the other side. */
export function remoteAddressOf({ remoteAddress, remotePort }: Socket): string {
  return endpoint(remoteAddress, remotePort);
}

/** A dual-stack socket reports an IPv4 address in mapped form. The result has the plain form. */
export function endpoint(address: string | undefined, port: number | undefined): string {
  const host = address?.replace(/^::ffff:(?=\d+\.)/, '') ?? '?';
  return host.includes(':') ? `[${host}]:${port ?? 0}` : `${host}:${port ?? 0}`;
}
