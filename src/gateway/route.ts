// A route is a spec and a handler. Validation, permissions and OpenAPI all derive from the spec.

import { z } from 'zod';
import { assert } from '../base/assert.js';
import { callPathOf } from '../client/calls/call-path.js';
import { evaluate, type JobStore } from '../client/jobs/store.js';
import type { HttpRequest } from '../platform/http/http.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import type { ApiCaller } from './access/authentication.js';
import type { DataClient } from './data-client.js';
import { untilReadable } from './group-calls.js';
import { LocalReads } from './local-reads.js';
import { ReplyRoom } from './reply-room.js';
import type { Services } from './services.js';

export type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

/** An authorized, valid request. A class, since V8 creates object literals with a getter slowly. */
export class Call<Input = unknown> {
  readonly input: Input;
  /** The body; empty for GET. */
  readonly text: string;
  readonly request: HttpRequest;
  /** Null in a public route. */
  readonly caller: ApiCaller | null;
  readonly server: RespServer;
  readonly services: Services;
  /** A handler whose reply may be large reserves room here first. */
  readonly replyRoom: ReplyRoom;

  constructor(
    services: Services,
    request: HttpRequest,
    caller: ApiCaller | null,
    given: Pick<Call<Input>, 'input' | 'text'>,
  ) {
    this.input = given.input;
    this.text = given.text;
    this.request = request;
    this.caller = caller;
    this.server = services.server;
    this.services = services;
    this.replyRoom = new ReplyRoom(services.replies, request, this.server.clock);
  }

  /** Runs commands as the caller. */
  get data(): DataClient {
    assert(this.caller !== null, 'a public route runs no commands');
    return this.services.clients.of(this.request.connection, this.caller);
  }

  /** A store for the client libraries. Commands run as the caller, as they do in helios-cli. */
  store(): JobStore {
    const { data } = this;
    const store: JobStore = {
      clock: this.server.clock,
      // Once the caller has left, a failed call is no outage that retries and probes could outlast.
      lifecycle: {
        get isClosed() {
          return data.ended;
        },
        onClose: () => {},
      },
      command: (name, ...args) => data.call(name, ...args),
      bytes: (key) => data.bytes('get', key),
      script: (script, keys, args) => evaluate(data, script, keys, args),
      openWaiter: () => {
        throw new Error('a route cannot block on the store');
      },
    };
    return callPathOf(store).forTools;
  }

  /** Like store(), for many reads. An unsharded cluster answers them from the local keyspace. */
  async storeForReads(): Promise<JobStore> {
    if (this.server.group.machine.slots.map !== null) return this.store();
    await untilReadable(this.server);
    const local = new LocalReads(this.server, this.caller!.user.permissions);
    const refuse = (): never => {
      throw new Error('this store is read-only');
    };
    return {
      command: (name, ...args) => local.command(name, ...args),
      bytes: (key) => local.bytes(key),
      script: refuse,
      openWaiter: refuse,
    };
  }
}

interface RouteSpec<Schema extends z.ZodObject = z.ZodObject> {
  readonly method: Method;
  /** `{name}` matches one path segment, which becomes the input field `name`. */
  readonly path: string;
  /** For the OpenAPI document. */
  readonly summary: string;
  /** `public`, `login` (any authenticated user), or a command that the user must be able to run. */
  readonly permission: string;
  /**
   * The input fields. Those not in the path come from the query for GET (as strings, so numbers
   * need `z.coerce`), from the JSON body for POST and PUT, and from either for DELETE.
   */
  readonly input?: Schema;
  /** The maximum body size in bytes; 64 KiB by default. */
  readonly bodyMax?: number;
  /** The name of the fields that the handler reads from `text`, and never from `input`. */
  readonly verbatim?: string;
  /** The success status, for the OpenAPI document; 200 by default. */
  readonly success?: number;
  /** Describes the action for the audit log. Not needed if the node audits the commands itself. */
  audit?(input: z.output<Schema>): string;
}

export interface Route extends RouteSpec {
  readonly input: z.ZodObject;
  readonly handle: (call: Call) => unknown;
}

/** `handle` returns a value to send as JSON, a Response, or a promise of either. */
export function route<Schema extends z.ZodObject>(
  spec: RouteSpec<Schema>,
  handle: (call: Call<z.output<Schema>>) => unknown,
): Route {
  return { ...spec, input: spec.input ?? z.object({}), handle: handle as Route['handle'] };
}
