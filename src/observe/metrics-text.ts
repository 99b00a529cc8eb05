// Renders metrics in the Prometheus text format.

import type { Registry } from 'prom-client';

/** Marks gauges whose names end in `_total` as untyped, because promtool would reject them. */
export async function metricsText(registry: Registry): Promise<string> {
  const text = await registry.metrics();
  return text.replace(/^(# TYPE \w+_total) gauge$/gm, '$1 untyped');
}
