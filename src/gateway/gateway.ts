// The HTTP API of a node. A request passes the same steps on every route: may this client connect,
// which route is it, who sends it, may they, is the input right. Then the route's function runs.

import { assert } from '../base/assert.js';
import type { Logger } from '../observe/logger.js';
import type { Entropy } from '../platform/entropy.js';
import {
  type Handshakes,
  HttpFault,
  type HttpListener,
  type HttpRequest,
  type HttpResponse,
  listenHttp,
} from '../platform/http.js';
import { type Response, responseOf } from '../service/response.js';
import { Router } from '../service/router.js';
import { Metrics } from '../store/metrics/metrics.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { type ApiCaller, Authentication } from './access/authentication.js';
import { sharingHeaders } from './access/origin.js';
import { Rights } from './access/rights.js';
import { type Signer, Tokens } from './access/tokens.js';
import { Audit } from './audit.js';
import { CachedValue } from './cached-value.js';
import { DataClients } from './data-clients.js';
import { Events } from './events.js';
import { asFault } from './faults.js';
import { clusterHistory } from './history.js';
import { IGNORED_HEADER } from './ignored.js';
import { readInput } from './input.js';
import { JobQueues } from './job-queues.js';
import { MailQueues } from './mail-queues.js';
import { clusterOverview } from './overview.js';
import { allRoutes } from './routes/all-routes.js';
import type { Services } from './services.js';

export interface GatewayOptions {
  readonly server: RespServer;
  readonly signer: Signer;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly reload: Services['reload'];
  /** Null for HTTP without TLS. */
  readonly tls: Handshakes | null;
}

/** Rejects with the system's error when the port cannot be opened. */
export async function openGateway(
  at: { host: string; port: number },
  options: GatewayOptions,
): Promise<HttpListener> {
  const { tls, logger } = options;
  const onError = (error: unknown): void => logger.error('Request failed', { error });
  const gateway = new Gateway(options);
  const listener = await listenHttp({ ...at, tls, onError }, (request) => gateway.answer(request));
  return {
    port: listener.port,
    close: () => {
      gateway.close();
      return listener.close();
    },
  };
}

class Gateway {
  readonly #server: RespServer;
  readonly #services: Services;
  readonly #clients: DataClients;
  readonly #router = new Router(
    allRoutes,
    (path) => `${path} not found; /openapi.json lists the paths`,
  );

  constructor({ server, signer, entropy, logger, reload }: GatewayOptions) {
    const tokens = new Tokens(server, signer, entropy);
    const authentication = new Authentication(server, tokens, entropy);
    const audit = new Audit(server, logger);
    this.#server = server;
    this.#services = {
      authentication,
      tokens,
      audit,
      logger,
      reload,
      rights: new Rights(server, authentication),
      events: new Events(server, audit),
      overview: new CachedValue(server.clock, () => clusterOverview(server), {
        subject: () => server.group.status().leaderId,
      }),
      history: new CachedValue(server.clock, () => clusterHistory(server)),
      queues: new JobQueues(server, logger),
      mail: new MailQueues(server),
      metrics: new Metrics(server),
    };
    this.#clients = new DataClients(server);
  }

  close(): void {
    this.#services.rights.close();
    this.#services.events.close();
    this.#services.queues.close();
  }

  async answer(request: HttpRequest): Promise<HttpResponse> {
    const sharing = sharingHeaders(request, this.#server);
    if (Object.keys(sharing).length === 0) return this.#answer(request);
    // A browser asks before it sends what a page of another member wants.
    if (request.method === 'OPTIONS') return { status: 204, headers: sharing, body: '' };
    try {
      const response = await this.#answer(request);
      return { ...response, headers: { ...response.headers, ...sharing } };
    } catch (error) {
      if (!(error instanceof HttpFault)) throw error;
      throw new HttpFault(error.status, error.message, { ...error.headers, ...sharing });
    }
  }

  async #answer(request: HttpRequest): Promise<HttpResponse> {
    const { authentication, rights } = this.#services;
    authentication.admit(request);
    const { route, fields } = this.#router.find(request.method, request.path);
    const { permission } = route;
    let caller = permission === 'public' ? null : await authentication.identify(request);
    if (caller !== null) {
      request.connection.trusted = true;
      rights.check(caller, permission);
    }
    const { ignored, ...input } = await readInput(request, route, fields);
    // The body may have taken long.
    if (caller !== null) caller = rights.check(caller, permission);
    const clients = this.#clients;
    try {
      const result = await route.handle({
        ...input,
        request,
        caller,
        server: this.#server,
        services: this.#services,
        get data() {
          assert(caller !== null, 'a public route runs no commands');
          return clients.of(request.connection, caller);
        },
      });
      const response = proven(responseOf(result), caller);
      if (ignored === '') return response;
      return { ...response, headers: { ...response.headers, [IGNORED_HEADER]: ignored } };
    } catch (error) {
      throw asFault(error);
    }
  }
}

/** With a proof of the password in the header, if the request has proven it. */
function proven(response: Response, caller: ApiCaller | null): HttpResponse {
  const { body, headers } = response;
  if (caller?.prove === undefined || typeof body !== 'string') return response;
  return { ...response, headers: { ...headers, 'authentication-info': caller.prove(body) } };
}
