// What happens to an idle connection if the store refuses the delivery that wanted it.

import { expect, it, vi } from 'vitest';
import {
  type DeliveryRequest,
  type Permit,
  Scheduler,
  type SchedulerOptions,
} from '../../../../../src/mail/deliver/scheduling/scheduler.js';
import {
  SLOT_LEASE_MS,
  type SlotReply,
  SlotStore,
} from '../../../../../src/mail/deliver/scheduling/slot-store.js';
import { systemEntropy } from '../../../../../src/platform/crypto/entropy.js';
import { MemoryJobStore, TestClock } from '../../../../../src/testing/exports.js';

const LIMITS = { name: 'b.test', concurrency: 5, rate: 0, messagesPerConnection: 0 };
const REQUEST = {
  to: { name: 'b.test', domain: 'b.test', host: null, login: null, tls: 'may' },
  recipients: ['ann@b.test'],
  job: null,
  mayStart: async () => true,
} as unknown as DeliveryRequest;

it.each<[SlotReply, boolean]>([
  [{ is: 'paused', ms: 10_000, reason: 'another sender is throttled', parking: [] }, true],
  [{ is: 'backlog' }, true],
  [{ is: 'full' }, false],
])('after the reply %j, the next delivery gets the same slot: %s', async (reply, isKept) => {
  const clock = new TestClock();
  const store = new SlotStore(new MemoryJobStore(clock), 'mail:', clock, {});
  const scheduler = new Scheduler({
    store,
    table: { limitsOf: () => LIMITS, groupOf: () => 'b.test' },
    groupHints: { note() {} },
    avoided: new Set(),
    nodeId: 'mx1',
    servers: { namesOf: async () => ['mx.b.test'] },
    clock,
    entropy: systemEntropy,
    leaseMs: SLOT_LEASE_MS,
    maxIdle: 5,
    retryScheduleMs: [],
  } as unknown as SchedulerOptions);
  const acquire = vi.spyOn(store, 'acquire');
  acquire.mockResolvedValue({ is: 'granted', ms: 0, isSteady: true });
  const first = (await scheduler.admit(REQUEST, 'shop@a.test')) as Permit;
  first.slot.channel.feedback = { signal: 'answered', reason: '' };
  await scheduler.finish(first);

  acquire.mockResolvedValueOnce(reply);
  const refused = scheduler.admit(REQUEST, 'news@a.test');
  await clock.advance(300);
  // After `full`, the same delivery asks again.
  const next = reply.is === 'full' ? refused : scheduler.admit(REQUEST, 'shop@a.test');
  expect(((await next) as Permit).slot === first.slot).toBe(isKept);
});
