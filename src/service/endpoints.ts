// The health and metrics endpoints of the daemons:
//
//   /livez    200 while the process responds
//   /readyz   200 if the daemon can serve clients, otherwise 503 with the reasons
//   /healthz  as released: readiness on the store, liveness on the mail daemons
//   /metrics  Prometheus text format

import type { Registry } from 'prom-client';
import { reasonOf } from '../base/errors.js';
import type { Logger } from '../observe/logger.js';
import { metricsText } from '../observe/metrics-text.js';
import {
  type HttpHandler,
  type HttpListener,
  type HttpResponse,
  listenHttp,
} from '../platform/http/http.js';
import { listenOrExplain, withIpv4Fallback } from '../platform/network/listen.js';
import { json, plainText } from './response.js';
import { type Routable, Router } from './router.js';

export interface StatusRoute extends Routable {
  readonly answer: HttpHandler;
}

/** How a daemon answers its probes. Only the bodies and the meaning of /healthz differ. */
interface ProbeStyle {
  readonly healthz: 'liveness' | 'readiness';
  readonly live: HttpResponse;
  readonly ready: HttpResponse;
  unready(reasons: readonly string[]): HttpResponse;
}

export const STORE_PROBES: ProbeStyle = {
  healthz: 'readiness',
  live: plainText(200, 'ok'),
  ready: plainText(200, 'ok'),
  unready: (reasons) => plainText(503, reasons.join('\n')),
};

export const MAIL_PROBES: ProbeStyle = {
  healthz: 'liveness',
  live: json(200, { status: 'ok' }),
  ready: json(200, { status: 'ready' }),
  unready: (reasons) => json(503, { status: 'not ready', reasons }),
};

/** `unready` lists the reasons why the daemon cannot serve clients; none means ready. */
export function healthRoutes(
  style: ProbeStyle,
  unready: () => readonly string[] | Promise<readonly string[]>,
): StatusRoute[] {
  const liveness: HttpHandler = () => style.live;
  const readiness: HttpHandler = async () => {
    const reasons = await unready();
    return reasons.length === 0 ? style.ready : style.unready(reasons);
  };
  return [
    getRoute('/livez', liveness),
    getRoute('/readyz', readiness),
    getRoute('/healthz', style.healthz === 'liveness' ? liveness : readiness),
  ];
}

export function metricsRoute(registry: Registry): StatusRoute {
  return getRoute('/metrics', async () => ({
    status: 200,
    headers: { 'content-type': registry.contentType },
    body: await metricsText(registry),
  }));
}

export function getRoute(path: string, answer: HttpHandler): StatusRoute {
  return { method: 'GET', path, answer };
}

/** Answers every method like GET. HAProxy's health check, for one, sends OPTIONS by default. */
export function readOnlyHandler(routes: readonly StatusRoute[]): HttpHandler {
  const router = new Router(routes);
  return async (request) => (await router.find('GET', request.path)).route.answer(request);
}

/** Opens the HTTP port of a mail daemon. Rejects with E_LISTEN. */
export function listenStatus(
  config: { readonly metricsHost: string; readonly metricsPort: number },
  log: Logger,
  handler: HttpHandler,
): Promise<HttpListener> {
  const onError = (error: unknown): void => {
    log.warn('HTTP request failed', { reason: reasonOf(error) });
  };
  return listenOrExplain(withIpv4Fallback(config.metricsHost, config.metricsPort), 'HTTP', (at) =>
    listenHttp({ ...at, onError }, handler),
  );
}
