// Metrics of the mail history and its webhooks. Values that come from the store are read at each
// scrape, and are absent while it is down.

import { Counter, Gauge, type Registry } from 'prom-client';
import type { HistoryRecorder } from '../history/recorder.js';
import type { WebhookSender, WebhookStatus } from '../history/webhook-sender.js';

export function addHistoryMetrics(
  registry: Registry,
  history: Pick<HistoryRecorder, 'bytes' | 'unrecorded'>,
  webhooks: () => readonly WebhookSender[],
): void {
  const registers = [registry];
  const statuses = async (): Promise<(WebhookStatus & { webhook: string })[]> => {
    const reads = webhooks().map(async (sender) => ({
      ...(await sender.status()),
      webhook: sender.name,
    }));
    return Promise.all(reads).catch(() => []);
  };
  new Gauge({
    name: 'history_size_bytes',
    help: 'Estimated size of the mail history in the store',
    registers,
    async collect() {
      await history.bytes().then(
        (bytes) => this.set(bytes),
        () => this.remove(),
      );
    },
  });
  new Counter({
    name: 'history_events_unrecorded_total',
    help: 'Events that could not be written to the mail history',
    registers,
    async collect() {
      const count = await history.unrecorded().catch(() => null);
      this.remove();
      if (count !== null) this.inc(count);
    },
  });
  new Counter({
    name: 'webhook_events_dropped_total',
    help: 'Events that left the history unsent, or that the endpoint kept rejecting',
    labelNames: ['webhook'],
    registers,
    async collect() {
      const found = await statuses();
      this.reset();
      for (const { webhook, dropped } of found) this.inc({ webhook }, dropped);
    },
  });
  new Gauge({
    name: 'webhook_lag_seconds',
    help: 'Age of the oldest event that a webhook has not received',
    labelNames: ['webhook'],
    registers,
    async collect() {
      const found = await statuses();
      this.reset();
      for (const { webhook, lagMs } of found) this.set({ webhook }, lagMs / 1_000);
    },
  });
}
