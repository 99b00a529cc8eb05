// Metrics of an SMTP node. Their names match Elemta's, and all have the label node_id.

import { Gauge } from 'prom-client';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import type { QueueUsage } from '../queue/capacity.js';
import { restrictedDestinations } from '../queue/destination-status.js';
import type { QueueDepth } from '../queue/queue.js';
import { MetricRegistry } from './metric-registry.js';

export interface MetricSources {
  readonly storeUp: () => boolean;
  readonly activeConnections: () => number;
  readonly activeDeliveries: () => number;
  readonly depth: () => Promise<QueueDepth>;
}

const STORE_BUCKETS = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5];
const DELIVERY_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300];

export class SmtpMetrics {
  readonly registry = new MetricRegistry();
  readonly reports = this.registry.counter(
    'delivery_reports_total',
    'Reports received for the return domains',
    'result',
  );
  readonly connections = this.registry.counter(
    'smtp_connections_total',
    'SMTP connections accepted',
  );
  readonly received = this.registry.counter(
    'smtp_messages_received_total',
    'Messages that clients started to send',
  );
  readonly accepted = this.registry.counter(
    'smtp_messages_accepted_total',
    'Messages answered with 250',
  );
  readonly localFallback = this.registry.counter(
    'rate_limit_local_fallback_total',
    'Rate limit decisions made locally during store outages',
  );
  readonly recovered = this.registry.counter(
    'queue_leases_recovered_total',
    'Expired leases that were recovered',
  );
  readonly rateLimitHits = this.registry.counter(
    'rate_limit_hits_total',
    'Refusals by limit',
    'limit',
  );
  readonly rejected = this.registry.counter(
    'smtp_messages_rejected_total',
    'Refusals of connections, senders, recipients and messages by reply code',
    'code',
  );
  readonly deliveries = this.registry.counter('deliveries_total', 'Delivery attempts', 'result');
  readonly webhookRequests = this.registry.counter(
    'webhook_requests_total',
    'Requests that this node sent to webhooks',
    'webhook',
    'result',
  );
  readonly #commands = this.registry.counter(
    'valkey_commands_total',
    'Commands sent to the store',
    'command',
  );
  readonly #commandErrors = this.registry.counter(
    'valkey_command_errors_total',
    'Commands that failed or were not answered',
    'command',
  );
  readonly #commandSeconds = this.registry.histogram(
    'valkey_command_duration_seconds',
    'Time from sending a command to its reply',
    STORE_BUCKETS,
  );
  readonly #deliverySeconds = this.registry.histogram(
    'delivery_duration_seconds',
    'Time of one delivery attempt',
    DELIVERY_BUCKETS,
  );
  readonly #attempts = this.registry.histogram(
    'delivery_attempts',
    'Attempts per message that left the queue',
    [1, 2, 3, 4, 5, 6, 8, 10],
  );

  constructor(nodeId: string) {
    this.registry.setDefaultLabels({ node_id: nodeId });
  }

  /** Adds the gauges. Their values are read when they are scraped. */
  watch(sources: MetricSources): void {
    const { registry } = this;
    registry.gauge('valkey_up', '1 when the store is connected', () => (sources.storeUp() ? 1 : 0));
    registry.gauge(
      'smtp_connections_active',
      'SMTP connections open now',
      sources.activeConnections,
    );
    registry.gauge('deliveries_active', 'Deliveries running now', sources.activeDeliveries);
    new Gauge({
      name: 'queue_depth',
      help: 'Messages in the queue of the cluster; absent while the store is down',
      labelNames: ['state'],
      registers: [registry],
      async collect() {
        this.reset();
        if (!sources.storeUp()) return;
        const depth = await sources.depth().catch(() => null);
        if (depth === null) return;
        this.set({ state: 'pending' }, depth.pending);
        this.set({ state: 'leased' }, depth.leased);
        this.set({ state: 'failed' }, depth.failed);
      },
    });
  }

  command(name: string, ms: number, failed: boolean): void {
    this.#commands.inc({ command: name });
    if (failed) this.#commandErrors.inc({ command: name });
    else this.#commandSeconds.observe(ms / 1_000);
  }

  delivery(result: string, ms: number, attempt: number): void {
    this.deliveries.inc({ result });
    this.#deliverySeconds.observe(ms / 1_000);
    if (result === 'delivered' || result === 'failed') this.#attempts.observe(attempt);
  }
}

export function addCapacityMetrics(registry: MetricRegistry, use: () => QueueUsage): void {
  registry.gauge(
    'queue_size_bytes',
    'Estimated size of the mail queue in the store',
    () => use().bytes,
  );
  registry.gauge(
    'queue_max_size_bytes',
    'Effective queue.max_size; 0 for no limit',
    () => use().maxBytes,
  );
  registry.gauge(
    'queue_full',
    '1 while new mail gets 452 because the queue or the store is full',
    () => Number(use().refusal !== ''),
  );
}

export function addDestinationMetrics(
  registry: MetricRegistry,
  store: StoreCalls,
  namespace: string,
): void {
  new Gauge({
    name: 'delivery_destination_restricted',
    help: '1 for each destination of the cluster that is throttled or paused',
    labelNames: ['destination', 'state', 'cause'],
    registers: [registry],
    async collect() {
      const found = await restrictedDestinations(store, namespace).catch(() => []);
      this.reset();
      for (const { name, state, cause } of found) {
        // Metrics need no password, so they do not reveal logins or senders.
        const destination = name.replace(
          /(?<=^login) .*(?= at )|(?: as | for sender |\/login:).*/,
          '',
        );
        this.set({ destination, state, cause }, 1);
      }
    },
  });
}

export function addErasureMetric(registry: MetricRegistry, countLosses: () => number): void {
  const help = 'Kinds of mail data that a flush has erased, until they are recovered or given up';
  registry.gauge('mail_data_erased', help, countLosses);
}
