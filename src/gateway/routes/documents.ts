// Routes about the node and the API itself, for everybody.

import { z } from 'zod';
import { HttpFault } from '../../platform/http.js';
import { openApi } from '../openapi.js';
import { withRemedies } from '../remedies.js';
import { Response, type Route, route } from '../route.js';

const nothing = z.object({});

/** `described`: the other routes. */
export function documentRoutes(described: readonly Route[]): readonly Route[] {
  const health = route(
    {
      method: 'GET',
      path: '/healthz',
      permission: 'public',
      input: nothing,
      summary: 'Whether this node accepts writes and answers reads',
    },
    async ({ server }) => {
      const problem = await server.readiness.check();
      if (problem !== null) throw new HttpFault(503, withoutCommand(withRemedies(problem.text)));
      return { status: 'healthy' };
    },
  );
  const metrics = route(
    {
      method: 'GET',
      path: '/metrics',
      permission: 'info',
      input: nothing,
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
      input: nothing,
      summary: 'This document',
    },
    ({ server }) =>
      openApi([...described, health, metrics, document], server.instruments.identity.version),
  );
  return [health, metrics, document];
}

/** The error is that of a command, and here is none. */
function withoutCommand(error: string): string {
  return error.replace(/; the command was not executed/, '');
}
