// Socket I/O that bypasses Node's streams. They cost a sixth of a GET's CPU time, by allocating 64
// KB per read and several objects per write. This uses private Node APIs, and falls back to streams
// where those are missing.

import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import process from 'node:process';

interface SocketHandle {
  /** Negative once the handle is closed. */
  readonly fd?: number;
  useUserBuffer?(buffer: Buffer): void;
  /** Returns an error number or 0. */
  writeLatin1String?(request: WriteRequest, text: string): number;
  /** Bytes that the kernel has not accepted yet. */
  readonly writeQueueSize?: number;
}

interface WriteRequest {
  /** Called only if the write completes asynchronously. A negative status is an error. */
  oncomplete?: (status: number) => void;
}

interface StreamBinding {
  readonly WriteWrap: new () => WriteRequest;
  readonly streamBaseState: ArrayLike<number>;
  readonly kLastWriteWasAsync: number;
}

/** Shared by all sockets. Each chunk is copied or consumed before the next read. */
const readBuffer = Buffer.allocUnsafeSlow(64 * 1024);
const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map((name) =>
  Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === name),
);

/** Shorter chunks are copied in JavaScript, since a call into C++ costs more. */
const JS_COPY_BYTES_MAX = 64;

/**
 * Chunks of at least this size are offered to `absorb` without copying, because large copies bloat
 * the malloc heap. For smaller chunks, creating a view saves nothing.
 */
const ZERO_COPY_MIN = 4096;

/** Calls `run` or `absorb` with each chunk that arrives; see Connection. */
export function readFrom(
  socket: Socket,
  run: (chunk: Buffer) => void,
  absorb: (lent: Buffer) => boolean = () => false,
): void {
  const handle = handleOf(socket);
  if (!bufferKey || !callbackKey || handle?.useUserBuffer === undefined) {
    socket.on('data', run);
    return;
  }
  /** Returns false to apply backpressure. */
  const take = (bytes: number): boolean => {
    if (bytes >= ZERO_COPY_MIN && !socket.isPaused() && absorb(readBuffer.subarray(0, bytes)))
      return true;
    const chunk = Buffer.allocUnsafe(bytes);
    if (bytes > JS_COPY_BYTES_MAX) readBuffer.copy(chunk, 0, 0, bytes);
    else for (let i = 0; i < bytes; i++) chunk[i] = readBuffer[i]!;
    // After pause(), TLS still decrypts what it has received. The stream keeps it until resume().
    if (socket.isPaused()) return socket.push(chunk);
    run(chunk);
    return true;
  };
  handle.useUserBuffer(readBuffer);
  Object.assign(socket, { [bufferKey]: readBuffer, [callbackKey]: take });
  socket.on('data', run);
}

/** Longer writes go through the stream, which tracks unsent bytes. */
const DIRECT_WRITE_BYTES_MAX = 16 * 1024;
const binding = loadStreamBinding();
/** Replaced whenever a write completes asynchronously, because Node then keeps the object. */
let reusableRequest = binding && new binding.WriteWrap();

/** Writes short strings directly to a socket. Use it only while no other write is pending. */
export class DirectWriter {
  readonly #socket: Socket;
  readonly #handle: SocketHandle;
  /** Size of the write in progress, or 0. */
  pendingBytes = 0;

  private constructor(socket: Socket, handle: SocketHandle) {
    this.#socket = socket;
    this.#handle = handle;
  }

  /** Returns null if direct writes are unavailable, as on TLS or still connecting sockets. */
  static of(socket: Socket): DirectWriter | null {
    const handle = handleOf(socket);
    if (binding === null || !handle?.writeLatin1String) return null;
    return socket.connecting || 'encrypted' in socket ? null : new DirectWriter(socket, handle);
  }

  /** Returns how many of the first `length` bytes the kernel has accepted. */
  tryWrite(bytes: Buffer, length: number): number {
    try {
      return writeSync(this.#handle.fd ?? -1, bytes, 0, length);
    } catch {
      // The socket's buffer is full, or the next write gets the same error and reports it.
      return 0;
    }
  }

  /** Writes latin1 text. Returns false if the caller must write it through the stream instead. */
  write(text: string): boolean {
    if (text.length > DIRECT_WRITE_BYTES_MAX) return false;
    const used = reusableRequest!;
    // The stream gets the same error, and reports it.
    if (this.#handle.writeLatin1String!(used, text) !== 0) return false;
    if (binding!.streamBaseState[binding!.kLastWriteWasAsync] === 0) return true;
    reusableRequest = new binding!.WriteWrap();
    this.pendingBytes = text.length;
    used.oncomplete = (status) => {
      this.pendingBytes = 0;
      if (status < 0) this.#socket.destroy();
    };
    return true;
  }
}

/** The exact number of queued bytes that the kernel has not accepted yet. */
export function unsentBytes(socket: Socket): number {
  return handleOf(socket)?.writeQueueSize ?? socket.writableLength;
}

/** Negative once the socket is closed. */
export function descriptorOf(socket: Socket): number {
  return handleOf(socket)?.fd ?? -1;
}

function handleOf(socket: Socket): SocketHandle | null | undefined {
  return (socket as unknown as { _handle?: SocketHandle | null })._handle;
}

function loadStreamBinding(): StreamBinding | null {
  try {
    const { binding: load } = process as unknown as { binding(name: string): StreamBinding };
    const found = load('stream_wrap');
    return typeof found.WriteWrap === 'function' && found.kLastWriteWasAsync >= 0 ? found : null;
  } catch {
    return null;
  }
}
