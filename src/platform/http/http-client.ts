// The HTTP client of all programs. It bounds the wait for every response and its size, and follows
// no redirects. Unlike `fetch`, it can set a CA and a TLS server name per request.

import dns from 'node:dns/promises';
import http from 'node:http';
import https from 'node:https';
import { isIP, type LookupFunction } from 'node:net';
import { Readable } from 'node:stream';
import { urlToHttpOptions } from 'node:url';

export interface HttpTarget {
  readonly host: string;
  readonly port: number;
  /** The host name that the server's certificate must match. */
  readonly name: string;
}

/** A resource on a host that the caller has already resolved. */
interface ResolvedUrl extends HttpTarget {
  readonly protocol: 'http:' | 'https:';
  readonly path: string;
}

export interface HttpCall {
  /** Default: GET */
  readonly method?: string;
  readonly headers?: http.OutgoingHttpHeaders;
  readonly body?: string | Uint8Array | AsyncIterable<Uint8Array> | undefined;
  /** The deadline for the whole exchange. */
  readonly timeoutMs: number;
  /** For transfers: `timeoutMs` starts over whenever a part of either body is sent or received. */
  readonly timesOutOnSilence?: boolean;
  /** Size limit of the response body. Default: 64 KiB */
  readonly bytesMax?: number;
  /** Trusted CA certificates in PEM. Default: the public root CAs */
  readonly ca?: string | undefined;
  /** Reuses connections. Only for callers that retry, because an idle connection may be dead. */
  readonly keepAlive?: boolean;
  /** Resolves with an empty body as soon as the status and the headers have arrived. */
  readonly ignoresBody?: boolean;
  readonly signal?: AbortSignal;
  /** Default: the operating system's resolver */
  readonly lookup?: LookupFunction;
}

export interface HttpReply {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

const DEFAULT_BYTES_MAX = 64 * 1024;
/** An unreachable host should not use up a deadline that is sized for a large transfer. */
const CONNECT_MS = 10_000;
/** A large body is written in pieces, because the progress of one write cannot be observed. */
const PIECE_BYTES = 64 * 1024;

/** Resolves for any status. Rejects if the response is incomplete, too large or too late. */
export async function httpRequest(url: URL | ResolvedUrl, call: HttpCall): Promise<HttpReply> {
  const { method, headers, body, timeoutMs, bytesMax = DEFAULT_BYTES_MAX, ca, keepAlive } = call;
  const request = (url.protocol === 'https:' ? https : http).request({
    ...connectionOptions(url),
    method,
    headers,
    ca,
    signal: call.signal,
    lookup: call.lookup,
    agent: keepAlive ? undefined : false,
  });
  const timers: NodeJS.Timeout[] = [];
  try {
    return await new Promise<HttpReply>((resolve, reject) => {
      const onTimeout = (): void => reject(new Error(`no answer within ${timeoutMs} ms`));
      const onConnectTimeout = (): void => {
        if (request.socket?.connecting) reject(new Error(`no connection within ${CONNECT_MS} ms`));
      };
      const deadline = setTimeout(onTimeout, timeoutMs);
      timers.push(deadline, setTimeout(onConnectTimeout, CONNECT_MS));
      const onProgress = (): void => {
        if (call.timesOutOnSilence) deadline.refresh();
      };
      // If every address of a host fails, Node reports an AggregateError without a message.
      request.on('error', (error) =>
        reject(error instanceof AggregateError ? error.errors[0] : error),
      );
      request.on('response', (response) => {
        if (call.ignoresBody) resolve(discardBody(response));
        else readReply(response, bytesMax, onProgress).then(resolve, reject);
      });
      request.on('drain', onProgress);
      sendBody(request, body, reject);
    });
  } catch (error) {
    request.destroy();
    throw error;
  } finally {
    for (const timer of timers) clearTimeout(timer);
    // A server may respond before it has read the whole body.
    if (!request.writableFinished) request.destroy();
  }
}

function sendBody(
  request: http.ClientRequest,
  body: HttpCall['body'],
  onError: (error: Error) => void,
): void {
  const isBytes = body instanceof Uint8Array;
  if (typeof body !== 'object' || (isBytes && body.length <= PIECE_BYTES)) {
    request.end(body);
    return;
  }
  if (isBytes) request.setHeader('content-length', body.length);
  const source = Readable.from(isBytes ? piecesOf(body) : body, { objectMode: false });
  source.on('error', onError);
  source.pipe(request).on('close', () => source.destroy());
}

function* piecesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES);
}

function connectionOptions(url: URL | ResolvedUrl): https.RequestOptions {
  if (url instanceof URL) return urlToHttpOptions(url);
  const { host, port, path, name } = url;
  return { host, port, path, servername: isIP(name) === 0 ? name : '' };
}

/** The connection is reused only if the body has arrived with the headers. */
async function discardBody(response: http.IncomingMessage): Promise<HttpReply> {
  const { statusCode: status = 0, headers } = response;
  response.resume();
  await new Promise((resolve) => setImmediate(resolve));
  if (!response.complete) response.destroy();
  return { status, headers, body: Buffer.alloc(0) };
}

async function readReply(
  response: http.IncomingMessage,
  bytesMax: number,
  onProgress: () => void,
): Promise<HttpReply> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    onProgress();
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  const { statusCode: status = 0, headers } = response;
  return { status, headers, body: Buffer.concat(chunks) };
}

/**
 * Resolves a name to all its addresses. A service name such as `_http._tcp.helios.example` uses its
 * SRV records, whose ports replace `port`.
 */
export async function resolveTargets(host: string, port: number): Promise<readonly HttpTarget[]> {
  if (host.startsWith('_')) {
    const records = await dns.resolveSrv(host);
    return records.map(({ name, port: at }) => ({ host: name, port: at, name }));
  }
  const found = await dns.lookup(host, { all: true });
  return found.map(({ address }) => ({ host: address, port, name: host }));
}
