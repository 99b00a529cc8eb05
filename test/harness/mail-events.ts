// The history events of typical messages, for measurements.

import type { MailEventData } from '../../src/mail/history/history-types.js';

/** Recipients repeat, so each has messages throughout a large history. */
const RECIPIENTS = 10_000;

/** The fields are as long as those of a delivery to a large provider. */
export function typicalEvents(number: number): MailEventData[] {
  const queueId = String(number).padStart(22, '0');
  const common = {
    queueId,
    from: 'notifications@example.org',
    to: `customer.${number % RECIPIENTS}@example.net`,
    messageId: `${String(number).padStart(36, 'a')}@app.example.org`,
    node: 'mail-node-1',
  };
  return [
    { type: 'accepted', ...common, client: '192.0.2.100', user: 'webshop', bytes: 10_240 },
    {
      type: 'delivered',
      ...common,
      attempt: 1,
      server: 'inbound-smtp.mx.example.net[198.51.100.27]:25',
      tls: 'TLSv1.3 TLS_AES_256_GCM_SHA384',
      status: '2.0.0',
      reply: `250 2.0.0 OK 1767225600 ${queueId}${queueId} - smtp`,
    },
  ];
}
