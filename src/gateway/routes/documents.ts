// Health probes, metrics and the OpenAPI document.

import { HttpError } from '../../platform/http/http.js';
import { Response } from '../../service/response.js';
import { withHttpAdvice } from '../http-errors.js';
import { openApi } from '../openapi.js';
import { type Route, route } from '../route.js';

function probeRoute(path: string, summary: string, handle: Route['handle']): Route {
  return route({ method: 'GET', path, permission: 'public', summary }, handle);
}

function readiness(status: string): Route['handle'] {
  return async ({ server }) => {
    const problem = await server.readiness.check();
    if (problem !== null) throw new HttpError(503, toProbeText(withHttpAdvice(problem.text)));
    return { status };
  };
}

const probes: readonly Route[] = [
  probeRoute('/livez', 'Liveness: whether the process responds', () => ({ status: 'ok' })),
  probeRoute('/readyz', 'Readiness: whether this node serves reads and writes', readiness('ready')),
  probeRoute('/healthz', 'The same check as /readyz', readiness('healthy')),
];

/** `described` lists the other routes, for the OpenAPI document. */
export function documentRoutes(described: readonly Route[]): readonly Route[] {
  const metrics = route(
    {
      method: 'GET',
      path: '/metrics',
      permission: 'info',
      summary: 'The metrics of this node for Prometheus',
    },
    async ({ services: { metrics: all } }) =>
      new Response(200, await all.text(), { 'content-type': all.contentType }),
  );
  const document: Route = route(
    {
      method: 'GET',
      path: '/openapi.json',
      permission: 'public',
      summary: 'This document',
    },
    ({ server }) =>
      openApi([...described, ...probes, metrics, document], server.instruments.identity.version),
  );
  return [...probes, metrics, document];
}

/** The error text is written for commands, but a probe runs no command. */
function toProbeText(error: string): string {
  return error.replace(/; the command was not executed/, '');
}
