// The reload metrics of the mail programs.

import { CONFIG_GAUGES, type ConfigStatus } from '../../base/reports/config-status.js';
import type { MetricRegistry } from './metric-registry.js';

export function addConfigMetrics(registry: MetricRegistry, status: () => ConfigStatus): void {
  for (const { name, help, read } of CONFIG_GAUGES) {
    registry.gauge(name, help, () => read(status()));
  }
}
