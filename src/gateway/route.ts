// What a route of the HTTP API is: a row and a function. Checks of the request, permissions and the
// OpenAPI document follow from the row.

import type { z } from 'zod';
import type { HttpRequest } from '../platform/http.js';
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
