// What a route of the HTTP API is: a row and a function. Checks of the request, permissions and the
// OpenAPI document follow from the row.

import type { z } from 'zod';
import type { HttpRequest, HttpResponse, HttpStream } from '../platform/http.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import type { ApiCaller } from './access/authentication.js';
import type { DataClient } from './data-client.js';
import type { Services } from './services.js';

export type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

/** A request that has passed all checks of its row. */
export interface Call<Input = unknown> {
  readonly input: Input;
  /** The body; empty for GET. */
  readonly text: string;
  readonly request: HttpRequest;
  /** Null in a public route. */
  readonly caller: ApiCaller | null;
  /** Runs commands as the caller, so not in a public route. One HTTP connection has one client. */
  readonly data: DataClient;
  readonly server: RespServer;
  readonly services: Services;
}

/** What a handler returns if it is not just a value to send as JSON with status 200. */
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

export interface RouteSpec<Schema extends z.ZodObject = z.ZodObject> {
  readonly method: Method;
  /** `{name}` stands for one segment, which is the field `name` of the input. */
  readonly path: string;
  /** For the OpenAPI document. */
  readonly summary: string;
  /**
   * Who may call it. `public`: everybody; `login`: every user; otherwise users who may run this
   * command.
   */
  readonly permission: string;
  /**
   * Fields in the path, and the others: for GET in the query (as texts, so numbers need
   * `z.coerce`), for POST and PUT in a JSON object in the body, for DELETE in either.
   */
  readonly input: Schema;
  /** Bytes of the body; 64 KiB by default. */
  readonly bodyMax?: number;
  /** Status of the response to a success, for the OpenAPI document; 200 by default. */
  readonly success?: number;
}

export interface Route extends RouteSpec {
  readonly handle: (call: Call) => unknown;
}

/** `handle` returns a value to send as JSON, a Response, or a promise of either. */
export function route<Schema extends z.ZodObject>(
  row: RouteSpec<Schema>,
  handle: (call: Call<z.output<Schema>>) => unknown,
): Route {
  return { ...row, handle: handle as Route['handle'] };
}

/** A value as JSON with another status or with headers. */
export function json(
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): Response {
  return jsonText(status, JSON.stringify(value), headers);
}

/** The same for a text that is JSON. */
export function jsonText(
  status: number,
  text: string,
  headers: Readonly<Record<string, string>> = {},
): Response {
  const type = { 'content-type': 'application/json', 'cache-control': 'no-store' };
  return new Response(status, `${text}\n`, { ...type, ...headers });
}

/** A stream of events (SSE). */
export function eventStream(body: (to: HttpStream) => void): Response {
  const type = { 'content-type': 'text/event-stream', 'cache-control': 'no-store' };
  // nginx would keep events back until there are many.
  return new Response(200, body, { ...type, 'x-accel-buffering': 'no' });
}
