// Where the gRPC API listens. Released versions accepted any `grpc_addr` and ignored it, so the
// setting must neither prevent a start nor expose the node on an additional interface.

import { type Endpoint, isLoopback, isWildcard, parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import type { AtlasValues } from './atlas-settings.js';

/** Null if gRPC is not configured. An InvalidValue explains why a configured address is unused. */
export function grpcEndpointOf({
  grpcAddr,
  gatewayListen: http,
}: Pick<AtlasValues, 'grpcAddr' | 'gatewayListen'>): Endpoint | InvalidValue | null {
  const text = grpcAddr.trim();
  if (text === '' || text === 'off') return null;
  const wanted = parseEndpoint(text, true);
  if (wanted instanceof InvalidValue) return wanted;
  if (http === null) return new InvalidValue('it requires the HTTP API; set gateway.listen');
  if (isLoopback(wanted.host) || covers(http.host, wanted.host)) return wanted;
  if (isWildcard(wanted.host)) return { host: http.host, port: wanted.port };
  return new InvalidValue(`the HTTP API does not listen on ${wanted.host}; use :${wanted.port}`);
}

/** True if a listener on `outer` accepts every connection that a listener on `inner` accepts. */
function covers(outer: string, inner: string): boolean {
  if (outer === '0.0.0.0') return inner !== '' && !inner.includes(':');
  return isWildcard(outer) || outer === inner;
}
