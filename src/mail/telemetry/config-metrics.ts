// The reload metrics of the mail programs.

import { Gauge, type Registry } from 'prom-client';
import { CONFIG_GAUGES, type ConfigStatus } from '../../base/config-status.js';

export function addConfigMetrics(registry: Registry, status: () => ConfigStatus): void {
  for (const { name, help, read } of CONFIG_GAUGES) {
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(read(status()));
      },
    });
  }
}
