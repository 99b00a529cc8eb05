// The HTTP endpoints of an SMTP node, in JSON except for /metrics:
//
//   /healthz         200 while the process runs; also /health/livez
//   /readyz          200 if mail can be accepted, otherwise 503 with the reasons; also /health
//                    and /health/readyz
//   /metrics         Prometheus text format
//   /sessions        sessions of all nodes
//   /nodes           all nodes; also /cluster/nodes
//   /queue           queue depth and latest failed messages
//   /queue/...       the messages themselves: queue-routes.ts
//   /cluster/status  state of the cluster, its leader and nodes
//
//   POST /maintenance/enter and POST /maintenance/exit answer when the node has left or is back.
//
// If a password is configured, everything that contains addresses or changes something needs it.
// Without one, mail addresses and changes are for this machine, but not for browsers, which send
// requests for any web site.

import { reasonOf } from '../../base/errors.js';
import type { WantedState } from '../../client/coordination/cluster.js';
import type { HttpHandler, HttpRequest, HttpResponse } from '../../platform/http.js';
import type { QueueControl } from '../queue/queue-control.js';
import { hasPassword } from './http-password.js';
import { answerQueue, QUEUE_PATH } from './queue-routes.js';

export interface StatusSources {
  /** Why the node is not ready; empty if it is. */
  readonly unready: () => string[];
  readonly metrics: () => Promise<string>;
  readonly metricsType: string;
  readonly sessions: () => Promise<unknown>;
  readonly nodes: () => Promise<unknown>;
  readonly queue: () => Promise<unknown>;
  readonly messages: QueueControl;
  readonly cluster: () => Promise<unknown>;
  readonly want: (state: WantedState) => Promise<void>;
  readonly state: () => string;
}

interface Route {
  /** open: for everybody. listing: for those who have the token. private: as the head says. */
  readonly access: 'open' | 'listing' | 'private';
  readonly answer: () => HttpResponse | Promise<HttpResponse>;
}

export function statusHandler(sources: StatusSources, token: string | null): HttpHandler {
  const routes = new Map(Object.entries(routesFor(sources)));
  const isRefused = (request: HttpRequest, access: Route['access']): boolean => {
    if (access === 'open') return false;
    if (token === null) return access === 'private' && !isFromHere(request);
    return !hasPassword(request, token);
  };
  return async (request) => {
    if (request.path.startsWith(QUEUE_PATH)) return answerQueue(sources.messages, request, token);
    const method = request.method === 'HEAD' ? 'GET' : request.method;
    const route = routes.get(`${method} ${request.path}`);
    if (route === undefined) return json(404, { error: 'not found', paths: [...routes.keys()] });
    if (isRefused(request, route.access)) {
      const why = token === null ? 'other machines need a password' : 'the password is not right';
      return json(401, { error: `${why} (metrics.token)` });
    }
    try {
      return await route.answer();
    } catch (error) {
      return json(503, { error: reasonOf(error) });
    }
  };
}

/** A program of this machine, and no browser. */
function isFromHere(request: HttpRequest): boolean {
  const isLocal = /^(127\.|\[(::1|::ffff:127\.))/.test(request.connection.remote);
  return isLocal && request.header('origin') === undefined;
}

function routesFor(sources: StatusSources): Record<string, Route> {
  const open = (answer: Route['answer']): Route => ({ access: 'open', answer });
  const listing = (read: () => Promise<unknown>, access: Route['access'] = 'listing'): Route => ({
    access,
    answer: async () => json(200, await read()),
  });
  const duty = (state: WantedState): Route => ({
    access: 'private',
    answer: async () => {
      await sources.want(state);
      return json(sources.state() === state ? 200 : 503, { state: sources.state() });
    },
  });
  const alive = open(() => json(200, { status: 'ok' }));
  const ready = open(() => readiness(sources.unready()));
  const status = listing(sources.cluster);
  const nodes = listing(sources.nodes);
  return {
    'GET /healthz': alive,
    'GET /health/livez': alive,
    'GET /readyz': ready,
    'GET /health/readyz': ready,
    'GET /health': ready,
    'GET /metrics': open(async () => ({
      status: 200,
      headers: { 'content-type': sources.metricsType },
      body: await sources.metrics(),
    })),
    'GET /sessions': listing(sources.sessions, 'private'),
    'GET /nodes': nodes,
    'GET /cluster/nodes': nodes,
    'GET /cluster/status': status,
    'GET /queue': listing(sources.queue, 'private'),
    'POST /maintenance/enter': duty('maintenance'),
    'POST /maintenance/exit': duty('active'),
  };
}

function readiness(reasons: readonly string[]): HttpResponse {
  if (reasons.length === 0) return json(200, { status: 'ready' });
  return json(503, { status: 'not ready', reasons });
}

function json(status: number, value: unknown): HttpResponse {
  const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}
