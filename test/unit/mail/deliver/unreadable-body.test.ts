// The body is read during the SMTP transaction, when some recipients may already have a reply.

import { expect, test, vi } from 'vitest';
import { StoreUnavailableError } from '../../../../src/client/connection/store.js';
import type { Job } from '../../../../src/client/jobs/job.js';
import { Delivery, type DeliveryOptions } from '../../../../src/mail/deliver/delivery.js';
import type { Dispatcher } from '../../../../src/mail/deliver/dispatcher.js';
import type { Scheduler } from '../../../../src/mail/deliver/scheduling/scheduler.js';
import type { OutgoingMessage } from '../../../../src/mail/deliver/smtp/sending.js';
import { systemClock } from '../../../../src/platform/time/clock.js';

const envelope = { from: '', to: ['unknown@example.org', 'ann@example.org'] };

/** A next hop that refuses the first recipient, and waits in vain for the data. */
async function send(_job: Job, _request: unknown, { body }: OutgoingMessage) {
  const { to } = envelope;
  await expect(body()[Symbol.asyncIterator]().next()).rejects.toThrow('no leader');
  const refused = [
    { to: to[0], is: 'rejected', code: 550, reason: 'no such user' },
    { to: to[1], is: 'unanswered', code: 0, reason: 'no leader' },
  ];
  return { is: 'tried', result: { accepted: [], refused, reply: '', server: 'mx' } };
}

async function lastAttemptWith(readError: Error) {
  const queue = {
    message: () => ({ id: '1', facts: { envelope, receivedAt: 0 }, failures: [], attempt: 1 }),
    async *body() {
      yield await Promise.reject(readError);
    },
    fail: () => Promise.reject(new Error('the message has failed permanently')),
    retry: vi.fn(async () => true),
    figures: { note: vi.fn(), logins: { note: vi.fn(), noteEach: vi.fn() } },
    leases: { confirm: async () => {} },
    jobs: { release: vi.fn(), wakeWorker: vi.fn() },
  };
  const options = {
    queue,
    log: { child: () => ({ info: vi.fn(), warn: vi.fn() }), warn: vi.fn() },
    history: { isEnabled: false },
    clock: systemClock,
    maxAgeMs: 1000,
    retryScheduleMs: [1000],
    random: () => 0,
    onVerdicts() {},
    orders: { holdsMailOf: async () => false, optOuts: async () => new Map() },
    routing: {
      poolOf: () => undefined,
      destinationOf: () => ({ name: 'mx', host: null }),
      limits: { groupOf: () => 'mx' },
    },
  } as unknown as DeliveryOptions;
  const scheduler = { transactionSize: async () => 50 } as unknown as Scheduler;
  const delivery = new Delivery(options, scheduler, { send } as unknown as Dispatcher);
  expect(await delivery.run({ id: '1', group: 'mx' } as Job)).toBe('retried');
  return queue;
}

test('a store outage in the last attempt does not fail a recipient that RCPT accepted', async () => {
  const queue = await lastAttemptWith(new StoreUnavailableError('E_STORE_DOWN', 'no leader'));
  expect(queue.jobs.release).toHaveBeenCalledOnce();
});

test('any other store error in the last attempt defers that recipient', async () => {
  const queue = await lastAttemptWith(new Error('ERR no leader'));
  const [, facts] = queue.retry.mock.calls[0] as unknown[];
  expect(facts).toMatchObject({ envelope: { to: ['ann@example.org'] } });
});
