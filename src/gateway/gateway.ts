// The HTTP API of a node. Every request goes through the address check, routing, authentication,
// authorization and input validation before its handler runs.

import { assert } from '../base/assert.js';
import { reasonOf } from '../base/errors.js';
import { type Endpoint, formatEndpoint } from '../config/endpoint.js';
import { InvalidValue } from '../config/problem.js';
import { bodyBudgetBytes } from '../platform/http/body-budget.js';
import {
  type Handshakes,
  HttpError,
  type HttpListener,
  type HttpRequest,
  type HttpResponse,
  listenHttp,
} from '../platform/http/http.js';
import { listenOrExplain } from '../platform/network/listen.js';
import { type Response, responseOf } from '../service/response.js';
import { Router } from '../service/router.js';
import { processMemoryLimit } from '../store/server/info/memory-limit.js';
import { grpcEndpointOf } from '../store/settings/grpc-address.js';
import type { ApiCaller } from './access/authentication.js';
import { corsHeaders } from './access/origin.js';
import { nameOf } from './access/roles.js';
import { HealthService } from './grpc/health-service.js';
import { queueService } from './grpc/queue-service.js';
import { toHttpError } from './http-errors.js';
import { type Input, readInput } from './input.js';
import { Call, type Route } from './route.js';
import { allRoutes } from './routes/all-routes.js';
import { createServices, type Services, type ServicesOptions } from './services.js';
import { IGNORED_HEADER } from './unknown-fields.js';

export interface GatewayOptions extends ServicesOptions {
  /** The routes that other products add. */
  readonly routes: readonly Route[];
  /** Null for HTTP without TLS. */
  readonly tls: Handshakes | null;
  /** The `grpc_addr` setting; empty if gRPC is off. */
  readonly grpcAddr: string;
}

export interface GatewayListener extends HttpListener {
  /** Null if gRPC is off. */
  readonly grpcPort: number | null;
}

/** Rejects with the system's error when the HTTP port cannot be opened. */
export async function openGateway(
  at: { host: string; port: number },
  options: GatewayOptions,
): Promise<GatewayListener> {
  const { tls, logger } = options;
  const onError = (error: unknown): void => logger.error('Request failed', { error });
  const gateway = new Gateway(options);
  const bodyBytesMax = bodyBudgetBytes(processMemoryLimit(options.server));
  const listener = await listenHttp({ ...at, tls, onError, bodyBytesMax }, (request) =>
    gateway.answer(request),
  );
  const grpc = await openGrpc(gateway, at, options);
  return {
    port: listener.port,
    grpcPort: grpc?.port ?? null,
    async close() {
      gateway.close();
      await Promise.all([listener.close(), grpc?.close()]);
    },
  };
}

/** Null if gRPC is off. A port that cannot be opened is only a warning; see grpc-address.ts. */
async function openGrpc(
  gateway: Gateway,
  gatewayListen: Endpoint,
  { server, grpcAddr, tls, logger }: GatewayOptions,
): Promise<HttpListener | null> {
  const at = grpcEndpointOf({ grpcAddr, gatewayListen });
  // The configuration loader has already warned about an unusable address.
  if (at === null || at instanceof InvalidValue) return null;
  const onError = (error: unknown): void => logger.error('gRPC call failed', { error });
  try {
    // Loaded on demand, because grpc-js slows down start-up.
    const { listenGrpc } = await import('./platform/grpc.js');
    const services = [
      queueService((...call) => gateway.answerRoute(...call)),
      new HealthService(server),
    ];
    const bodyBytesMax = bodyBudgetBytes(processMemoryLimit(server));
    const listener = await listenOrExplain(at, '-grpc-addr', (each) =>
      listenGrpc({ ...each, tls, onError, bodyBytesMax }, services),
    );
    logger.info('gRPC API', { address: formatEndpoint({ host: at.host, port: listener.port }) });
    return listener;
  } catch (error) {
    logger.warn('gRPC is off', { reason: reasonOf(error) });
    return null;
  }
}

class Gateway {
  readonly #services: Services;
  readonly #router: Router<Route>;

  constructor(options: GatewayOptions) {
    this.#services = createServices(options);
    this.#router = new Router(
      allRoutes(options.routes),
      (path) => `${path} not found; /openapi.json lists the paths`,
    );
  }

  close(): void {
    this.#services.authorization.close();
    this.#services.doctor.close();
    this.#services.events.close();
    this.#services.queues.close();
  }

  answer(request: HttpRequest): Promise<HttpResponse> {
    const cors = corsHeaders(request, this.#services.server);
    return cors === null ? this.#dispatch(request) : this.#dispatchWithCors(request, cors);
  }

  async #dispatchWithCors(
    request: HttpRequest,
    cors: Readonly<Record<string, string>>,
  ): Promise<HttpResponse> {
    // A CORS preflight from another member's dashboard.
    if (request.method === 'OPTIONS') return { status: 204, headers: cors, body: '' };
    try {
      const response = await this.#dispatch(request);
      return { ...response, headers: { ...response.headers, ...cors } };
    } catch (error) {
      if (!(error instanceof HttpError)) throw error;
      throw new HttpError(error.status, error.message, { ...error.headers, ...cors });
    }
  }

  /** For gRPC, which selects the route and decodes the input itself. */
  answerRoute(
    request: HttpRequest,
    route: Route,
    read: () => Promise<Input>,
  ): Promise<HttpResponse> {
    this.#services.authentication.admit(request);
    return this.#authorizeAndRun(request, route, read);
  }

  async #dispatch(request: HttpRequest): Promise<HttpResponse> {
    this.#services.authentication.admit(request);
    const { route, fields } = await this.#router.find(request.method, request.path);
    return this.#authorizeAndRun(request, route, () => readInput(request, route, fields));
  }

  async #authorizeAndRun(
    request: HttpRequest,
    route: Route,
    read: () => Promise<Input>,
  ): Promise<HttpResponse> {
    const { authentication, authorization } = this.#services;
    const { permission } = route;
    let caller = permission === 'public' ? null : await authentication.identify(request);
    if (caller !== null) {
      request.connection.trusted = true;
      authorization.check(caller, permission);
    }
    const given = await read();
    const { ignored } = given;
    // Permissions may have changed while the body was being read.
    if (caller !== null) caller = authorization.check(caller, permission);
    const call = new Call(this.#services, request, caller, given);
    try {
      const response = withResponseProof(responseOf(await runHandler(route, call)), caller);
      call.replyRoom.keepUntilSent(typeof response.body === 'string' ? response.body.length : 0);
      if (ignored === '') return response;
      return { ...response, headers: { ...response.headers, [IGNORED_HEADER]: ignored } };
    } catch (error) {
      call.replyRoom.release();
      throw toHttpError(error);
    }
  }
}

function runHandler(route: Route, call: Call): unknown {
  if (route.audit === undefined) return route.handle(call);
  const { caller, input, request, services } = call;
  assert(caller !== null, 'an audited route is not public');
  const actor = { user: nameOf(caller.user), from: request.connection.remote };
  const action = route.audit(input as Record<string, unknown>);
  return services.audit.noteOutcome(actor, action, () => route.handle(call));
}

/** Signs the response if the caller authenticated with a password proof. */
function withResponseProof(response: Response, caller: ApiCaller | null): HttpResponse {
  const { body, headers } = response;
  if (caller?.prove === undefined || typeof body !== 'string') return response;
  return { ...response, headers: { ...headers, 'authentication-info': caller.prove(body) } };
}
