// The metric for destinations that are throttled or paused.

import { Gauge, type Registry } from 'prom-client';
import type { Store } from '../../client/connection/store.js';
import { restrictedDestinations } from '../deliver/destination-status.js';

export function addDestinationMetrics(registry: Registry, store: Store, namespace: string): void {
  new Gauge({
    name: 'delivery_destination_restricted',
    help: '1 for each destination of the cluster that is throttled or paused',
    labelNames: ['destination', 'state', 'cause'],
    registers: [registry],
    async collect() {
      const found = store.up ? await restrictedDestinations(store, namespace).catch(() => []) : [];
      this.reset();
      for (const { name, state, cause } of found) {
        // Metrics need no password, so they do not reveal user names.
        this.set(
          { destination: name.replace(/(?<=^login) .*(?= at )| as .*/, ''), state, cause },
          1,
        );
      }
    },
  });
}
