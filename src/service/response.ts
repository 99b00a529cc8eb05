// HTTP responses: JSON, plain text and server-sent events.

import { type HttpResponse, type HttpStream, JSON_HEADERS } from '../platform/http/http.js';

/** An explicit response. Handlers can also return a plain value, which is sent as JSON. */
export class Response implements HttpResponse {
  readonly status: number;
  readonly body: HttpResponse['body'];
  readonly headers: Readonly<Record<string, string>>;
  constructor(
    status: number,
    body: HttpResponse['body'],
    headers: Readonly<Record<string, string>> = {},
  ) {
    this.status = status;
    this.body = body;
    this.headers = headers;
  }
}

export function json(
  status: number,
  value: unknown,
  headers?: Readonly<Record<string, string>>,
): Response {
  return jsonText(status, JSON.stringify(value), headers);
}

/** Like json(), for a value that is already serialized. */
export function jsonText(
  status: number,
  text: string,
  headers?: Readonly<Record<string, string>>,
): Response {
  const all = headers === undefined ? JSON_HEADERS : { ...JSON_HEADERS, ...headers };
  return new Response(status, `${text}\n`, all);
}

export function eventStream(body: (to: HttpStream) => void): Response {
  const type = { 'content-type': 'text/event-stream', 'cache-control': 'no-store' };
  // Without this header nginx buffers the events.
  return new Response(200, body, { ...type, 'x-accel-buffering': 'no' });
}

export function plainText(status: number, line: string): Response {
  return new Response(status, `${line}\n`, { 'content-type': 'text/plain; charset=utf-8' });
}

/** A handler's result as a response. A plain value is sent as JSON with status 200. */
export function responseOf(result: unknown): Response {
  return result instanceof Response ? result : json(200, result);
}
