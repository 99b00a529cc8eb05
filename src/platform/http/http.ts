// An HTTP server: a handler gets a request and returns a response. The number of connections, the
// size of bodies and the time to receive a request are limited. Errors are JSON: {"error": "..."}.

import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from 'node:http';
import type { Server as NetServer, Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { limitClients } from '../network/descriptors.js';
import { listenOn, remoteAddressOf } from '../network/net.js';
import { BodyBudget, type Reservation, SMALL_BODY_BYTES } from './body-budget.js';
import { noteStreamedBytes } from './short-lived-buffers.js';

export interface HttpConnection {
  /** `address:port` of the client, with IPv6 addresses in brackets. */
  readonly remote: string;
  readonly encrypted: boolean;
  /** Set after authentication. At the connection limit, untrusted connections are evicted. */
  trusted: boolean;
  /**
   * Exempts a long-polling connection from `connectionsMax`, so that it cannot lock out other
   * clients. Returns false if `max` connections are already exempt.
   */
  mayWait(max: number): boolean;
  onClose(run: () => void): void;
}

export interface HttpRequest {
  readonly method: string;
  /** Path without the query, still percent-encoded. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** Header value by lower-case name; multiple values are joined by commas. */
  header(name: string): string | undefined;
  /**
   * Reads and caches the body. Rejects with an HttpError if it exceeds `max` bytes. The large
   * bodies of one `owner` leave room for those of others.
   */
  body(max: number, owner?: string): Promise<Buffer>;
  readonly connection: HttpConnection;
  /** True if the client has disconnected. */
  readonly hasLeft: boolean;
  /** Calls `run` if the client disconnects before it has the response, or has already done so. */
  onLeave(run: () => void): void;
  /** Calls `run` once the response has been sent, or the client has disconnected. */
  onEnd(run: () => void): void;
}

/** A streaming response. */
export interface HttpStream {
  /** Bytes buffered for the client. */
  readonly pendingBytes: number;
  write(text: string): void;
  end(): void;
  /** Closes the connection at once. */
  destroy(): void;
  /** Called once, however the stream ends. */
  onClose(run: () => void): void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array | AsyncIterable<string> | ((stream: HttpStream) => void);
}

export type HttpHandler = (request: HttpRequest) => HttpResponse | Promise<HttpResponse>;

/** Thrown by a handler: an error response with this status. */
export class HttpError extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

export interface HttpListener {
  /** The bound port, which the system chooses if 0 was requested. */
  readonly port: number;
  /** Stops accepting connections, and lets running requests finish. Default: CLOSE_MS_MAX */
  close(graceMs?: number): Promise<void>;
}

/** Performs the server side of TLS handshakes. */
export interface Handshakes {
  /** `alpn`: the protocol to negotiate; none by default. */
  begin(socket: Socket, accept: (secured: Socket) => void, alpn?: 'h2'): void;
}

export interface HttpOptions {
  readonly host: string;
  readonly port: number;
  /** Maximum concurrent connections, excluding long polls. Default: 1,000 */
  readonly connectionsMax?: number;
  /** The total size of the large bodies that are handled at once. Default: a share of the heap */
  readonly bodyBytesMax?: number;
  /** The time to receive a whole request. Default: REQUEST_MS_MAX */
  readonly requestMsMax?: number;
  /** If set, the server speaks HTTPS. */
  readonly tls?: Handshakes | null;
  /** Called when a handler throws anything but an HttpError. */
  readonly onError?: (error: unknown) => void;
}

const CONNECTIONS_MAX_DEFAULT = 1000;
/** Timeouts for receiving a whole request, and for its headers. */
export const REQUEST_MS_MAX = 30_000;
const HEADERS_TIMEOUT_MS = 10_000;
const TIMEOUT_CHECK_INTERVAL_MS = 2000;
/** A connection is closed after this long without traffic in either direction. */
export const SILENCE_MS_MAX = 120_000;
/** Exceeds the idle timeout of common proxies, so that they never reuse a closed connection. */
const KEEP_ALIVE_TIMEOUT_MS = 75_000;
export const CLOSE_MS_MAX = 5000;
export const TOO_LATE = 'the request did not arrive in time';
const TOO_MANY_CONNECTIONS = 'too many connections; try again later';

/** Rejects with the system's error (EADDRINUSE, EACCES, ...). */
export async function listenHttp(
  options: HttpOptions,
  handler: HttpHandler,
): Promise<HttpListener> {
  const connections = new Connections(options.connectionsMax);
  const bodies = new BodyBudget(options.bodyBytesMax);
  const limits = {
    requestTimeout: options.requestMsMax ?? REQUEST_MS_MAX,
    headersTimeout: HEADERS_TIMEOUT_MS,
    connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
    keepAliveTimeout: KEEP_ALIVE_TIMEOUT_MS,
    noDelay: true,
  };
  const server = createServer(limits, (incoming, outgoing) => {
    const request = new IncomingRequest(
      incoming,
      outgoing,
      connections.of(incoming.socket),
      bodies,
    );
    respond(request, outgoing, handler).catch((error: unknown) => {
      sendError(outgoing, error);
      if (!(error instanceof HttpError)) options.onError?.(error);
    });
  });
  server.timeout = SILENCE_MS_MAX;
  server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
    if (socket.writable) socket.end(rawErrorResponse(...parserErrorResponse(error.code)));
    else socket.destroy();
    // A client that keeps its side open would otherwise keep its share of the body budget.
    if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') socket.destroySoon();
  });
  guardConnections(server, connections, options.tls ?? null);
  limitClients(server, options.tls ? '' : rawErrorResponse(503, TOO_MANY_CONNECTIONS));
  const close = gracefulCloser(server);
  const { port } = await listenOn(server, options);
  server.on('error', (error) => options.onError?.(error));
  return { port, close };
}

/** Applies TLS and the connection limit before the HTTP server sees a socket. */
function guardConnections(server: Server, connections: Connections, tls: Handshakes | null): void {
  const [serve] = server.listeners('connection') as [(socket: Socket) => void];
  server.removeAllListeners('connection');
  const accept = (socket: Socket): void => {
    if (connections.add(socket)) serve.call(server, socket);
    else refuseConnection(socket);
  };
  server.on('connection', (socket) => {
    // Ignore errors until the HTTP server attaches its own listener.
    socket.on('error', () => {});
    if (tls === null) accept(socket);
    else tls.begin(socket, accept);
  });
}

/** Replies 503. The socket must be drained, or the client's close would go unnoticed. */
function refuseConnection(socket: Socket): void {
  socket.setTimeout(CLOSE_MS_MAX, () => socket.destroy());
  socket.resume();
  socket.end(rawErrorResponse(503, TOO_MANY_CONNECTIONS));
}

/**
 * Returns a function that closes `server` and destroys the connections that outlast `graceMs`.
 * It tracks the TCP sockets, because closeAllConnections() misses pending TLS handshakes.
 */
export function gracefulCloser(server: NetServer): HttpListener['close'] {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  return async (graceMs = CLOSE_MS_MAX) => {
    const limit = setTimeout(() => {
      for (const socket of sockets) socket.destroy();
    }, graceMs);
    await new Promise((resolve) => server.close(resolve));
    clearTimeout(limit);
  };
}

/** Enforces the connection limit of one port. */
export class Connections {
  readonly #max: number;
  /** Open connections, oldest first. */
  readonly #bySocket = new Map<Socket, HttpConnection>();
  /** Connections exempt from the limit because of a long poll. */
  readonly #longPolls = new Set<Socket>();

  constructor(max = CONNECTIONS_MAX_DEFAULT) {
    this.#max = max;
  }

  of(socket: Socket): HttpConnection {
    return this.#bySocket.get(socket) ?? this.#wrapSocket(socket);
  }

  /** Returns false if the limit is reached and no connection can be evicted. */
  add(socket: Socket): boolean {
    if (this.#bySocket.size - this.#longPolls.size >= this.#max && !this.#evictOne()) return false;
    this.#bySocket.set(socket, this.#wrapSocket(socket));
    socket.once('close', () => {
      this.#bySocket.delete(socket);
      this.#longPolls.delete(socket);
    });
    return true;
  }

  #tryAdmitLongPoll(socket: Socket, max: number): boolean {
    if (this.#longPolls.has(socket)) return true;
    if (this.#longPolls.size >= max) return false;
    if (this.#bySocket.has(socket)) this.#longPolls.add(socket);
    return true;
  }

  #evictOne(): boolean {
    for (const [socket, { trusted }] of this.#bySocket) {
      if (trusted || this.#longPolls.has(socket)) continue;
      this.#bySocket.delete(socket);
      socket.destroy();
      return true;
    }
    return false;
  }

  #wrapSocket(socket: Socket): HttpConnection {
    return {
      remote: remoteAddressOf(socket),
      encrypted: 'encrypted' in socket,
      trusted: false,
      mayWait: (max) => this.#tryAdmitLongPoll(socket, max),
      onClose: (run) => {
        if (socket.destroyed) run();
        else socket.once('close', run);
      },
    };
  }
}

class IncomingRequest implements HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly connection: HttpConnection;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  readonly #bodies: BodyBudget;
  #body: Promise<Buffer> | null = null;
  #reservation: Reservation | null = null;

  constructor(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    connection: HttpConnection,
    bodies: BodyBudget,
  ) {
    const target = incoming.url ?? '/';
    const mark = target.indexOf('?');
    this.method = incoming.method ?? 'GET';
    this.path = mark < 0 ? target : target.slice(0, mark);
    this.query = new URLSearchParams(mark < 0 ? undefined : target.slice(mark + 1));
    this.connection = connection;
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.#bodies = bodies;
  }

  /** Node's `headers` drops some repeated fields, and its `headersDistinct` is slow to build. */
  readonly header = (name: string): string | undefined => {
    const { rawHeaders } = this.#incoming;
    let joined: string | undefined;
    for (let at = 0; at < rawHeaders.length; at += 2) {
      const field = rawHeaders[at]!;
      if (field.length !== name.length || field.toLowerCase() !== name) continue;
      const value = rawHeaders[at + 1]!;
      joined = joined === undefined ? value : `${joined}, ${value}`;
    }
    return joined;
  };

  readonly body = (max: number, owner?: string): Promise<Buffer> => {
    this.#body ??= this.#receive(max, owner);
    return this.#body;
  };

  async #receive(max: number, owner: string | undefined): Promise<Buffer> {
    const incoming = this.#incoming;
    const body = await readBody(incoming, max, (bytes, fail) => {
      incoming.pause();
      this.#reservation = this.#bodies.reserve({
        bytes,
        socket: incoming.socket,
        owner,
        onGranted: () => incoming.resume(),
        onStalled: () => fail(new HttpError(408, TOO_LATE)),
      });
    });
    this.#reservation?.arrived(body.length);
    return body;
  }

  /** Returns the body's share of the budget. Call it once the handler has finished. */
  releaseBody(): void {
    this.#reservation?.release();
  }

  get hasLeft(): boolean {
    return this.#outgoing.destroyed;
  }

  onLeave(run: () => void): void {
    if (this.hasLeft) run();
    else this.onEnd(() => this.#outgoing.writableFinished || run());
  }

  onEnd(run: () => void): void {
    if (this.hasLeft) run();
    else this.#outgoing.once('close', run);
  }
}

async function respond(
  request: IncomingRequest,
  outgoing: ServerResponse,
  handler: HttpHandler,
): Promise<void> {
  let response: HttpResponse;
  try {
    response = await handler(request);
  } finally {
    request.releaseBody();
  }
  const { status, headers, body } = response;
  const headOnly = request.method === 'HEAD';
  if (typeof body === 'function') {
    outgoing.writeHead(status, headers);
    if (headOnly) outgoing.end();
    else body(startStream(outgoing));
    return;
  }
  if (typeof body === 'object' && Symbol.asyncIterator in body) {
    outgoing.writeHead(status, headers);
    if (headOnly) outgoing.end();
    else await sendParts(body, outgoing);
    return;
  }
  const length = typeof body === 'string' ? Buffer.byteLength(body) : body.length;
  const fields = ['content-length', String(length)];
  for (const name in headers) fields.push(name, headers[name]!);
  outgoing.writeHead(status, fields);
  outgoing.end(headOnly ? undefined : body);
}

async function sendParts(parts: AsyncIterable<string>, outgoing: ServerResponse): Promise<void> {
  try {
    await pipeline(parts, outgoing);
  } catch (error) {
    // The client has disconnected, which is not an error of the server.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_STREAM_PREMATURE_CLOSE') throw error;
  }
}

function startStream(outgoing: ServerResponse): HttpStream {
  outgoing.flushHeaders();
  return {
    get pendingBytes() {
      return outgoing.writableLength;
    },
    write: (text) => {
      if (outgoing.writable) outgoing.write(text);
    },
    end: () => outgoing.end(),
    destroy: () => outgoing.destroy(),
    onClose: (run) => {
      if (outgoing.destroyed) run();
      else outgoing.once('close', run);
    },
  };
}

/** `onLarge` gets the size that the body may reach, once it has turned out not to be small. */
function readBody(
  incoming: IncomingMessage,
  max: number,
  onLarge: (bytes: number, fail: (error: HttpError) => void) => void,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    /** Takes a large body of known length, which joining its chunks would hold twice. */
    let whole: Buffer | null = null;
    const fail = (error: HttpError): void => {
      incoming.pause();
      chunks.length = 0;
      whole = null;
      reject(error);
    };
    const refuse = (): void =>
      fail(new HttpError(413, `the body is too large; expected at most ${max} bytes`));
    const onClose = (): void => {
      if (!incoming.readableEnded) reject(new HttpError(400, 'the body is incomplete'));
    };
    const length = incoming.headers['content-length'];
    const expected = Number(length ?? max);
    if (expected > max) return refuse();
    if (incoming.destroyed) return onClose();
    let size = 0;
    incoming.on('data', (chunk: Buffer) => {
      const wasSmall = size <= SMALL_BODY_BYTES;
      size += chunk.length;
      if (size > max) return refuse();
      if (wasSmall || length === undefined) {
        chunks.push(chunk);
      } else {
        whole ??= startOfBody(chunks, expected);
        chunk.copy(whole, size - chunk.length);
        noteStreamedBytes(chunk.length);
      }
      if (wasSmall && size > SMALL_BODY_BYTES) onLarge(expected, fail);
    });
    incoming.on('end', () => {
      resolve(whole ?? (chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)));
      chunks.length = 0;
      whole = null;
    });
    incoming.on('close', onClose);
  });
}

/** The untouched rest of the buffer uses no memory yet. */
function startOfBody(chunks: readonly Buffer[], length: number): Buffer {
  const whole = Buffer.alloc(length);
  whole.set(Buffer.concat(chunks));
  return whole;
}

function sendError(outgoing: ServerResponse, error: unknown): void {
  if (outgoing.destroyed || outgoing.headersSent) {
    outgoing.destroy();
    return;
  }
  const { status, message, headers } =
    error instanceof HttpError ? error : new HttpError(500, 'internal error');
  const body = errorBody(message);
  outgoing.writeHead(status, {
    ...headers,
    ...JSON_HEADERS,
    'content-length': Buffer.byteLength(body),
    // Close the connection instead of reading the rest of the request body.
    ...(outgoing.req.complete ? {} : { connection: 'close' }),
  });
  outgoing.end(body);
}

export const JSON_HEADERS = { 'content-type': 'application/json', 'cache-control': 'no-store' };

export function errorBody(message: string): string {
  return `${JSON.stringify({ error: message })}\n`;
}

/** Maps an HTTP parser error to a response. */
function parserErrorResponse(code: string | undefined): [status: number, message: string] {
  if (code === 'HPE_HEADER_OVERFLOW') return [431, 'the headers are too large'];
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return [408, TOO_LATE];
  return [400, 'this is not a valid HTTP request'];
}

function rawErrorResponse(status: number, message: string): string {
  const body = errorBody(message);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
    'Connection: close',
  ];
  return `${head.join('\r\n')}\r\n\r\n${body}`;
}
