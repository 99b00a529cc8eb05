// The HTTP listener for Prometheus and health checks: /metrics, /healthz, /livez, /readyz. Values
// are read from the server and the group when they are scraped. /healthz and /readyz succeed if the
// node serves clients (Readiness), /livez if the process responds.

import { collectDefaultMetrics, Registry } from 'prom-client';
import type { Logger } from '../../observe/logger.js';
import { metricsText } from '../../observe/metrics-text.js';
import { type HttpListener, type HttpResponse, listenHttp } from '../../platform/http.js';
import { infoFields } from '../server/info/sections.js';
import type { Server } from '../server/server.js';
import { QUEUE_ROWS } from './metric-queues.js';
import { type MetricRow, type Sample, textOf } from './metric-row.js';
import { metricRows } from './metric-rows.js';

export class Metrics {
  readonly server: Server;
  readonly #rows: readonly MetricRow[];
  /** Of the runtime. */
  readonly #registry = new Registry();

  constructor(server: Server) {
    this.server = server;
    this.#rows = [...metricRows(server), ...QUEUE_ROWS];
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
    const latencies = server.group.latencies();
    const sample: Sample = { server, status, latencies, info: infoFields(server) };
    return (
      this.#rows.map((row) => textOf(row, sample)).join('') + (await metricsText(this.#registry))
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

const PATHS: ReadonlySet<string> = new Set(['/metrics', '/healthz', '/readyz']);

/** Serves until closed. Rejects if the port is in use. */
export function listenMetrics(options: MetricsListenOptions): Promise<HttpListener> {
  const { host, port, logger } = options;
  const onError = (error: unknown): void => logger.error('Metrics request failed', { error });
  return listenHttp({ host, port, onError }, async ({ method, path }) => {
    if (method !== 'GET' && method !== 'HEAD') return plain(405, 'method not allowed\n');
    if (path === '/livez') return plain(200, 'ok\n');
    if (!PATHS.has(path)) return plain(404, 'not found\n');
    const metrics = options.metrics();
    if (metrics === null) return plain(503, 'LOADING This node loads its data\n');
    if (path === '/metrics') {
      const headers = { 'content-type': metrics.contentType };
      return { status: 200, headers, body: await metrics.text() };
    }
    return health(metrics.server);
  });
}

/** 200, or 503 with the reason. */
async function health({ readiness }: Server): Promise<HttpResponse> {
  const problem = await readiness.check();
  return problem === null ? plain(200, 'ok\n') : plain(503, `${problem.text}\n`);
}

function plain(status: number, body: string): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8' }, body };
}
