// What a route's handler receives. It is a class because V8 creates object literals with a getter
// slowly.

import { assert } from '../base/assert.js';
import type { HttpRequest } from '../platform/http.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import type { ApiCaller } from './access/authentication.js';
import type { DataClient } from './data-client.js';
import type { DataClients } from './data-clients.js';
import type { Input } from './input.js';
import type { Call } from './route.js';
import type { Services } from './services.js';

export interface SharedByCalls {
  readonly server: RespServer;
  readonly services: Services;
  readonly clients: DataClients;
}

export class RouteCall implements Call {
  readonly input: unknown;
  readonly text: string;
  readonly request: HttpRequest;
  readonly caller: ApiCaller | null;
  readonly server: RespServer;
  readonly services: Services;
  readonly #clients: DataClients;

  constructor(shared: SharedByCalls, request: HttpRequest, caller: ApiCaller | null, given: Input) {
    this.input = given.input;
    this.text = given.text;
    this.request = request;
    this.caller = caller;
    this.server = shared.server;
    this.services = shared.services;
    this.#clients = shared.clients;
  }

  get data(): DataClient {
    assert(this.caller !== null, 'a public route runs no commands');
    return this.#clients.of(this.request.connection, this.caller);
  }
}
