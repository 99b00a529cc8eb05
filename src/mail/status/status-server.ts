// The HTTP endpoints of an SMTP node, in JSON except for /metrics:
//
//   /livez           200 while the process runs; also /healthz
//   /readyz          200 if mail can be accepted, otherwise 503 with the reasons
//   /metrics         Prometheus text format
//   /sessions        sessions of all nodes
//   /nodes           all nodes
//   /queue           queue depth and latest failed messages
//   /queue/...       the messages themselves: queue-routes.ts
//   /logins, /domains  changes of the shared lists, with a mail token: list-api.ts
//   /cluster/status  state of the cluster, its leader and nodes
//
//   POST /maintenance/enter and POST /maintenance/exit answer when the node has left or is back.
//
// With metrics.token set, everything except probes and metrics requires it. Without it, routes that
// show mail addresses or change state accept only loopback clients that are not browsers.

import type { Registry } from 'prom-client';
import { isLocalName, isLoopback, splitHostPort } from '../../base/addresses/host-port.js';
import { reasonOf } from '../../base/errors.js';
import type { WantedState } from '../../client/coordination/cluster.js';
import { HttpError, type HttpHandler, type HttpRequest } from '../../platform/http/http.js';
import {
  getRoute,
  healthRoutes,
  MAIL_PROBES,
  metricsRoute,
  type StatusRoute,
} from '../../service/endpoints.js';
import { json } from '../../service/response.js';
import { Router } from '../../service/router.js';
import type { QueueControl } from '../queue/queue-control.js';
import type { RequestAuditor } from './audit.js';
import { hasPassword } from './http-password.js';
import { LIST_PATHS, type ListApi } from './list-api.js';
import { handleQueueRequest, QUEUE_PATH } from './queue-routes.js';
import { NO_PARAMETERS, parseChange } from './request-fields.js';

export interface StatusSources {
  /** Why the node is not ready; empty if it is. */
  readonly unready: () => string[];
  readonly registry: Registry;
  readonly sessions: () => Promise<unknown>;
  readonly nodes: () => Promise<unknown>;
  readonly queue: () => Promise<unknown>;
  readonly messages: QueueControl;
  readonly lists: ListApi;
  readonly cluster: () => Promise<unknown>;
  readonly want: (state: WantedState) => Promise<void>;
  readonly state: () => string;
  readonly audit: RequestAuditor;
}

interface Route extends StatusRoute {
  /** Unset for public routes. Without a token, `listing` is public and `private` is local only. */
  readonly access?: 'listing' | 'private';
}

export function statusHandler(sources: StatusSources, token: string | null): HttpHandler {
  const routes = routesFor(sources);
  const router = new Router(routes);
  const paths = routes.map(({ method, path }) => `${method} ${path}`);
  const isRefused = (request: HttpRequest, access: Route['access']): boolean => {
    if (access === undefined) return false;
    if (token === null) return access === 'private' && !isLocalProgram(request);
    return !hasPassword(request, token);
  };
  return async (request) => {
    if (request.path.startsWith(QUEUE_PATH))
      return handleQueueRequest(sources.messages, request, token, sources.audit);
    if (LIST_PATHS.test(request.path)) return sources.lists.answerHttp(request);
    const route = (await router.match(request.method, request.path))?.route;
    if (route === undefined) return json(404, { error: 'not found', paths });
    if (isRefused(request, route.access)) {
      const why =
        token === null
          ? 'other machines and host names need a password'
          : 'the password is missing or wrong';
      return json(401, { error: `${why} (metrics.token)` });
    }
    try {
      return await route.answer(request);
    } catch (error) {
      if (error instanceof HttpError) throw error;
      return json(503, { error: reasonOf(error) });
    }
  };
}

/** True for a loopback client, unless it is a browser acting for some web site. */
function isLocalProgram(request: HttpRequest): boolean {
  const { host } = splitHostPort(request.connection.remote);
  // After DNS rebinding, a page's GET has no Origin, but its Host is the name of that site.
  const isOwnName = isLocalName(request.header('host') ?? '', []);
  return isLoopback(host) && isOwnName && request.header('origin') === undefined;
}

function routesFor(sources: StatusSources): Route[] {
  const view = (path: string, read: () => Promise<unknown>): StatusRoute =>
    getRoute(path, async () => json(200, await read()));
  const maintenance = (verb: string, state: WantedState): Route => ({
    method: 'POST',
    path: `/maintenance/${verb}`,
    access: 'private',
    answer: async (request) => {
      await parseChange(NO_PARAMETERS, request);
      await sources.audit(request, `maintenance ${verb}`, () => sources.want(state));
      return json(sources.state() === state ? 200 : 503, { state: sources.state() });
    },
  });
  return [
    ...healthRoutes(MAIL_PROBES, sources.unready),
    metricsRoute(sources.registry),
    { ...view('/sessions', sources.sessions), access: 'private' },
    { ...view('/nodes', sources.nodes), access: 'listing' },
    { ...view('/cluster/status', sources.cluster), access: 'listing' },
    { ...view('/queue', sources.queue), access: 'private' },
    maintenance('enter', 'maintenance'),
    maintenance('exit', 'active'),
  ];
}
