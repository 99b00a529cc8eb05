// Changes that race with a delivery attempt, or with another operator.

import { expect, it, vi } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { KeptMail } from '../../../../src/mail/queue/kept-mail.js';
import { buildJob, type MessageFacts } from '../../../../src/mail/queue/queue.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { RecipientRemoval } from '../../../../src/mail/queue/recipient-removal.js';
import { MESSAGE_QUEUE } from '../../../../src/mail/queue-layout.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

function jobFor(...to: string[]) {
  const facts = { envelope: { from: 'app@a.test', to }, user: '' } as unknown as MessageFacts;
  return buildJob('m1', '', facts, { body: 'SGk=' });
}

async function setUp() {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const options = { prefix: 'mail:', clock };
  const jobs = new JobQueue(store, MESSAGE_QUEUE, options);
  await jobs.enqueue(jobFor('ann@b.test', 'bob@b.test', 'cat@b.test'));
  return { clock, store, options, jobs, control: new QueueControl(store, 'mail:', clock) };
}

it('a removal does not bring back a recipient that an attempt has just delivered', async () => {
  const { clock, store, options, jobs, control } = await setUp();
  const before = await jobs.admin.get('m1');
  await jobs.change('m1', { payload: jobFor('bob@b.test', 'cat@b.test').payload });
  const kept = new KeptMail(store, 'mail:', clock);
  const removal = new RecipientRemoval(store, options, { get: async () => before }, kept);
  expect(await removal.remove('m1', (to) => to === 'cat@b.test')).toBe(false);
  expect(await control.show('m1')).toMatchObject({ to: ['bob@b.test', 'cat@b.test'] });
});

it.each([{}, { to: 'ann@b.test' }])(
  'a deletion of %j succeeds once the lease of a crashed node has expired',
  async (filter) => {
    const { clock, jobs, control } = await setUp();
    await jobs.lease({ leaseMs: 1_000 });
    expect(await control.deleteAll(filter)).toEqual({ changed: 0, active: ['m1'] });
    await clock.advance(2_000);
    expect(await control.deleteAll(filter)).toEqual({ changed: 1, active: [] });
  },
);

it.each([
  ['delete', {}, 'jobs_remove'],
  ['delete', { to: 'ann@b.test' }, 'mail_replace_payload'],
  ['hold', {}, 'jobs_hold'],
] as const)(
  '%s of %j spares mail that leaves its state at the last moment',
  async (what, more, name) => {
    const { store, jobs, control } = await setUp();
    await jobs.change('m1', { delayMs: 60_000 });
    const run = store.script.bind(store);
    const spy = vi.spyOn(store, 'script').mockImplementation(async (...args) => {
      if (args[0].name !== name) return run(...args);
      spy.mockRestore();
      await jobs.admin.hurry(['m1']);
      return run(...args);
    });
    expect(await control.changeAll(what, { ...more, states: ['deferred'], ids: ['m1'] })).toBe(0);
    expect(await control.show('m1')).toMatchObject({ state: 'incoming', to: { length: 3 } });
  },
);
