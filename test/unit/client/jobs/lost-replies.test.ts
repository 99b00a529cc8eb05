// Calls without a step number, which the call path repeats after their reply was lost.

import { expect, it, vi } from 'vitest';
import { callPathOf } from '../../../../src/client/calls/call-path.js';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { renameWrongTypeKeys } from '../../../../src/client/jobs/repair.js';
import { serverSidePlan } from '../../../../src/client/jobs/schedule.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const clock = new TestClock();

/** Loses the reply of the first call after which `hasRun` is true. */
function loseReply(store: MemoryJobStore, hasRun: (raw: MemoryJobStore['command']) => unknown) {
  const command = store.command.bind(store);
  const script = store.script.bind(store);
  let isLost = false;
  const deliver = async (reply: unknown): Promise<unknown> => {
    if (isLost || !(await hasRun(command))) return reply;
    isLost = true;
    throw new Error('the connection broke');
  };
  vi.spyOn(store, 'command').mockImplementation((...words) => command(...words).then(deliver));
  vi.spyOn(store, 'script').mockImplementation((...words) => script(...words).then(deliver));
}

it('a repeated repair does not rename a key that another process has recreated', async () => {
  const store = new MemoryJobStore(clock);
  await store.command('set', 'ready', 'foreign');
  loseReply(
    store,
    async (raw) => (await raw('exists', 'ready')) === 0 && raw('zadd', 'ready', 0, 'job'),
  );
  const renamed = renameWrongTypeKeys(callPathOf(store).waiting, [['ready', 'zset']]);
  await clock.advance(100);
  expect(await renamed).toEqual(['ready']);
  expect(await store.command('zrange', 'ready', 0, -1)).toEqual(['job']);
});

it('a repeated deletion of a schedule reports that the schedule existed', async () => {
  const store = new MemoryJobStore(clock);
  const queue = new JobQueue(store, 'q');
  const job = {
    payloadText: '1',
    headers: {},
    priority: 5,
    group: '',
    attempts: 1,
    keepResult: false,
  };
  await queue.slots.keep('nightly', serverSidePlan('nightly', { cron: '0 3 * * *' }, job));
  const [settings] = (await store.command('keys', '*settings')) as [string];
  const fieldCount = Number(await store.command('hlen', settings));
  loseReply(store, async (raw) => Number(await raw('hlen', settings)) < fieldCount);
  const forgotten = queue.slots.forget('nightly');
  await clock.advance(100);
  expect([await forgotten, await queue.slots.forget('nightly')]).toEqual([true, false]);
  queue.close();
});
