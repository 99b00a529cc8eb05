// Metrics of how long mail has been waiting. All nodes report the same values.

import { Gauge, type Registry } from 'prom-client';
import type { MailBacklog } from '../queue/census.js';

/** The metrics keep their last values while `read` resolves with null. */
export function addBacklogMetrics(
  registry: Registry,
  read: () => Promise<MailBacklog | null>,
): void {
  let reading: Promise<MailBacklog | null> | null = null;
  const collectorOf = (measure: (backlog: MailBacklog) => number) =>
    async function collect(this: Gauge): Promise<void> {
      reading ??= read().finally(() => {
        reading = null;
      });
      const backlog = await reading;
      if (backlog !== null) this.set(measure(backlog));
    };
  new Gauge({
    name: 'queue_oldest_message_age_seconds',
    help: 'Age of the oldest waiting message, including deferred but not held mail',
    registers: [registry],
    collect: collectorOf(({ waiting }) => Math.floor((waiting.oldest?.ageMs ?? 0) / 1_000)),
  });
  new Gauge({
    name: 'queue_stalled_messages',
    help: 'Messages that have waited for an hour in which their destination accepted no mail',
    registers: [registry],
    collect: collectorOf(({ stalled }) => stalled.count),
  });
}
