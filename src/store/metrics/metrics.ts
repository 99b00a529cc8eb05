// The HTTP listener for Prometheus and health checks: /metrics, /healthz, /livez, /readyz. Values
// are read from the server and the group when they are scraped. /healthz and /readyz succeed if the
// node serves clients (Readiness), /livez if the process responds.

import { collectDefaultMetrics, Registry } from 'prom-client';
import type { Logger } from '../../observe/logger.js';
import { metricsText } from '../../observe/metrics-text.js';
import { type HttpListener, type HttpResponse, listenHttp } from '../../platform/http/http.js';
import { getRoute, healthRoutes, STORE_PROBES } from '../../service/endpoints.js';
import { plainText } from '../../service/response.js';
import { Router } from '../../service/router.js';
import { infoFields } from '../server/info/sections.js';
import type { Server } from '../server/server.js';
import { QUEUE_ROWS } from './metric-queues.js';
import { type MetricRow, renderMetric, type ScrapeData } from './metric-row.js';
import { metricRows } from './metric-rows.js';

export class Metrics {
  readonly server: Server;
  readonly #metrics: readonly MetricRow[];
  /** Holds the Node.js runtime metrics. */
  readonly #registry = new Registry();

  constructor(server: Server) {
    this.server = server;
    this.#metrics = [...metricRows(server), ...QUEUE_ROWS];
  }

  /** Adds metrics of the runtime (CPU, memory, event loop lag). Only once per process. */
  withProcessMetrics(): this {
    collectDefaultMetrics({ register: this.#registry });
    return this;
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** The current metrics in the text format of Prometheus. */
  async text(): Promise<string> {
    const { server } = this;
    const status = server.group.status();
    const membership = server.group.membership();
    const latencies = server.group.latencies();
    const sample: ScrapeData = { server, status, membership, latencies, info: infoFields(server) };
    return (
      this.#metrics.map((row) => renderMetric(row, sample)).join('') +
      (await metricsText(this.#registry))
    );
  }
}

export interface MetricsListenOptions {
  readonly host: string;
  readonly port: number;
  /** Null while the node loads its data. */
  readonly metrics: () => Metrics | null;
  readonly logger: Logger;
}

const LOADING = 'LOADING This node is loading its data';

/** Serves until closed. Rejects if the port is in use. */
export function listenMetrics(options: MetricsListenOptions): Promise<HttpListener> {
  const { host, port, logger } = options;
  const onError = (error: unknown): void => logger.error('Metrics request failed', { error });
  const router = new Router([
    ...healthRoutes(STORE_PROBES, () => readinessProblems(options.metrics())),
    getRoute('/metrics', () => scrape(options.metrics())),
  ]);
  return listenHttp({ host, port, onError }, async (request) => {
    const { method, path } = request;
    if (method !== 'GET' && method !== 'HEAD') return plainText(405, 'method not allowed');
    const match = await router.match(method, path);
    return match?.route.answer(request) ?? plainText(404, 'not found');
  });
}

async function readinessProblems(metrics: Metrics | null): Promise<string[]> {
  if (metrics === null) return [LOADING];
  const problem = await metrics.server.readiness.check();
  return problem === null ? [] : [problem.text];
}

async function scrape(metrics: Metrics | null): Promise<HttpResponse> {
  if (metrics === null) return plainText(503, LOADING);
  const headers = { 'content-type': metrics.contentType };
  return { status: 200, headers, body: await metrics.text() };
}
