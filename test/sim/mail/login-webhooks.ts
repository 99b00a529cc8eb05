// Checks that each login's own webhook gets all events of that login, and no others.

import type { MailWorld } from './world.js';

const REPORTED = /^(?:accepted|deferred|delivered|bounced|expired|deleted|discarded)$/;

/** What the webhooks still wait for. */
export function unsentLoginEvents({ internet, ledger, view }: MailWorld): string[] {
  const waiting = view.hasOutboxes ? ['the rest of an outbox'] : [];
  if (ledger.wasDisturbed(null, ['flush', 'full store'])) return waiting;
  const missing = view.history().filter(({ id, queueId, type, user = '' }) => {
    const sent = internet.loginWebhooks.get(user);
    return REPORTED.test(type) && sent !== undefined && !sent.has(`${queueId}_${id}`);
  });
  return [...waiting, ...missing.map(({ id, type, user }) => `${id} ${type} of ${user}`)];
}

export function checkLoginWebhooks({ internet, view }: MailWorld): string[] {
  return [...internet.loginWebhooks].flatMap(([login, sent]) =>
    view
      .history()
      .filter(({ id, queueId, user }) => user !== login && sent.has(`${queueId}_${id}`))
      .map(({ id, user }) => `isolation: the webhook of ${login} got ${id} of ${user}`),
  );
}
