// Metrics for the size of the mail queue and its limit.

import { Gauge, type Registry } from 'prom-client';
import type { QueueUse } from '../queue/capacity.js';

export function addCapacityMetrics(registry: Registry, use: () => QueueUse): void {
  const gauge = (name: string, help: string, read: () => number): void => {
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(read());
      },
    });
  };
  gauge('queue_size_bytes', 'Estimated size of the mail queue in the store', () => use().bytes);
  gauge('queue_max_size_bytes', 'Effective queue.max_size; 0 for no limit', () => use().maxBytes);
  gauge('queue_full', '1 while new mail gets 452 because the queue or the store is full', () =>
    Number(use().refusal !== ''),
  );
}
