// Metrics of helios-policy. Metrics that mail nodes also export have the same names.

import type { Limit } from '../limits/limit.js';
import { MetricRegistry } from '../telemetry/metric-registry.js';
import type { Decision } from './decisions.js';

export interface PolicyMetricSources {
  readonly storeUp: () => boolean;
  readonly connections: () => number;
}

/** The buckets cover the time budget of a decision. */
const LATENCY_BUCKETS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2];
const RESULTS: readonly Decision['result'][] = ['passed', 'greylisted', 'limited'];

export class PolicyMetrics {
  readonly registry = new MetricRegistry();
  readonly #requests = this.registry.counter(
    'policy_requests_total',
    'Policy requests by result',
    'result',
  );
  readonly #answerSeconds = this.registry.histogram(
    'policy_answer_seconds',
    'Time from a request to its answer',
    LATENCY_BUCKETS,
  );
  readonly rateLimitHits = this.registry.counter(
    'rate_limit_hits_total',
    'Refusals by limit',
    'limit',
  );
  readonly localFallback = this.registry.counter(
    'rate_limit_local_fallback_total',
    'Rate limit decisions made locally during store outages',
  );

  constructor(nodeId: string, sources: PolicyMetricSources) {
    const { registry } = this;
    registry.setDefaultLabels({ node_id: nodeId });
    for (const result of RESULTS) this.#requests.inc({ result }, 0);
    registry.gauge('valkey_up', '1 when the store is connected', () => (sources.storeUp() ? 1 : 0));
    registry.gauge(
      'policy_connections_active',
      'Open connections from Postfix',
      sources.connections,
    );
  }

  /** Exports a zero for each limit, so that its time series exists before the first hit. */
  list(limits: readonly Limit[]): void {
    for (const { name } of limits) this.rateLimitHits.inc({ limit: name }, 0);
  }

  answered({ result }: Decision, ms: number): void {
    this.#requests.inc({ result });
    this.#answerSeconds.observe(ms / 1_000);
  }
}
