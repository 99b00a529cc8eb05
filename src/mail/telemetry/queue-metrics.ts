// Metrics of waiting and kept mail. All nodes report the same values, and keep their last values
// while `read` resolves with null.

import { Counter } from 'prom-client';
import type { MailBacklog } from '../queue/census.js';
import type { KeptStatus } from '../queue/kept-mail.js';
import type { MetricRegistry } from './metric-registry.js';

/** Makes readers of single values that share one call of `read` in each scrape. */
function readersOf<T>(read: () => Promise<T | null>) {
  let reading: Promise<T | null> | null = null;
  return (measure: (from: T) => number) => async (): Promise<number | null> => {
    reading ??= read().finally(() => {
      reading = null;
    });
    const found = await reading;
    return found === null ? null : measure(found);
  };
}

export function addBacklogMetrics(
  registry: MetricRegistry,
  read: () => Promise<MailBacklog | null>,
): void {
  const readerOf = readersOf(read);
  registry.gauge(
    'queue_oldest_message_age_seconds',
    'Age of the oldest waiting message, including deferred but not held mail',
    readerOf(({ waiting }) => Math.floor((waiting.oldest?.ageMs ?? 0) / 1_000)),
  );
  registry.gauge(
    'queue_stalled_messages',
    'Messages that have waited for an hour in which their destination accepted no mail',
    readerOf(({ stalled }) => stalled.count),
  );
}

export function addKeptMetrics(
  registry: MetricRegistry,
  read: () => Promise<KeptStatus | null>,
): void {
  const readerOf = readersOf(read);
  registry.gauge(
    'queue_kept_bytes',
    'Size of the failed mail that is kept for a resend',
    readerOf(({ bytes }) => bytes),
  );
  registry.gauge(
    'queue_unreported_messages',
    'Kept messages whose bounce was undeliverable',
    readerOf(({ unreported }) => unreported),
  );
  registry.gauge(
    'queue_resendable_messages',
    'Unreported messages that a resend may deliver, such as those refused for our account',
    readerOf(({ resendable }) => resendable),
  );
  const readDropped = readerOf(({ dropped }) => dropped);
  new Counter({
    name: 'queue_kept_dropped_total',
    help: 'Resendable messages that were dropped before a bounce was delivered',
    registers: [registry],
    async collect() {
      const count = await readDropped();
      if (count === null) return;
      this.reset();
      this.inc(count);
    },
  });
}
