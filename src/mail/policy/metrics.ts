// Metrics of helios-policy. Metrics that mail nodes also export have the same names.

import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { Limit } from '../limits/limit.js';
import type { Decision } from './decisions.js';

export interface PolicyMetricSources {
  readonly storeUp: () => boolean;
  readonly connections: () => number;
}

/** The buckets cover the time budget of a decision. */
const LATENCY_BUCKETS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2];
const RESULTS: readonly Decision['result'][] = ['passed', 'greylisted', 'limited'];

export class PolicyMetrics {
  readonly registry = new Registry();
  readonly rateLimitHits: Counter<'limit'>;
  readonly localFallback: Counter;
  readonly #requests: Counter<'result'>;
  readonly #answerSeconds: Histogram;

  constructor(nodeId: string, sources: PolicyMetricSources) {
    this.registry.setDefaultLabels({ node_id: nodeId });
    const registers = [this.registry];
    this.#requests = new Counter({
      name: 'policy_requests_total',
      help: 'Policy requests by result',
      labelNames: ['result'],
      registers,
    });
    for (const result of RESULTS) this.#requests.inc({ result }, 0);
    this.#answerSeconds = new Histogram({
      name: 'policy_answer_seconds',
      help: 'Time from a request to its answer',
      buckets: LATENCY_BUCKETS,
      registers,
    });
    this.rateLimitHits = new Counter({
      name: 'rate_limit_hits_total',
      help: 'Refusals by limit',
      labelNames: ['limit'],
      registers,
    });
    this.localFallback = new Counter({
      name: 'rate_limit_local_fallback_total',
      help: 'Rate limit decisions made locally during store outages',
      registers,
    });
    const gauge = (name: string, help: string, read: () => number): void => {
      new Gauge({
        name,
        help,
        registers,
        collect() {
          this.set(read());
        },
      });
    };
    gauge('valkey_up', '1 when the store is connected', () => (sources.storeUp() ? 1 : 0));
    gauge('policy_connections_active', 'Open connections from Postfix', sources.connections);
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
