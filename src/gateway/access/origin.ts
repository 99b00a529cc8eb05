// Cross-site request protection. Only pages served by cluster members may use the API, because a
// browser also sends its cookies with requests from other sites' pages.

import type { HttpRequest } from '../../platform/http/http.js';
import type { Server } from '../../store/server/server.js';

export function isCrossSite(request: HttpRequest, server: Server): boolean {
  const origin = request.header('origin');
  if (origin !== undefined && originsOf(server).includes(origin)) return false;
  const site = request.header('sec-fetch-site');
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';
  if (origin === undefined) return false;
  // Proxies that rewrite Host set X-Forwarded-Host, which a cross-site page cannot forge.
  const own = [request.header('host'), request.header('x-forwarded-host')];
  return !URL.canParse(origin) || !own.includes(new URL(origin).host);
}

function originsOf({ group }: Server): readonly string[] {
  return group.membership().members.flatMap(({ httpUrl }) => (httpUrl === '' ? [] : [httpUrl]));
}

/** CORS headers that let another member's dashboard fail over to this node; otherwise null. */
export function corsHeaders(
  request: HttpRequest,
  server: Server,
): Readonly<Record<string, string>> | null {
  const origin = request.header('origin');
  if (origin === undefined || !originsOf(server).includes(origin)) return null;
  return {
    'access-control-allow-origin': origin,
    'access-control-allow-credentials': 'true',
    'access-control-allow-methods': 'GET, POST, PUT, DELETE',
    'access-control-allow-headers': 'authorization, content-type',
    'access-control-max-age': '600',
    vary: 'origin',
  };
}
