// Registers the metrics of the mail programs.

import { Counter, Gauge, Histogram, Registry } from 'prom-client';

export class MetricRegistry extends Registry {
  counter<Label extends string>(
    name: string,
    help: string,
    ...labelNames: Label[]
  ): Counter<Label> {
    return new Counter({ name, help, labelNames, registers: [this] });
  }

  histogram(name: string, help: string, buckets: number[]): Histogram {
    return new Histogram({ name, help, buckets, registers: [this] });
  }

  /** The value is read at each scrape. The gauge keeps its last value while `read` yields null. */
  gauge(name: string, help: string, read: () => number | null | Promise<number | null>): void {
    new Gauge({
      name,
      help,
      registers: [this],
      async collect() {
        const value = await read();
        if (value !== null) this.set(value);
      },
    });
  }
}
