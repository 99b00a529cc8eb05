// Which unknown arguments stop a deletion or keep a limit, and which only cause a warning.

import { Readable } from 'node:stream';
import { beforeEach, expect, it, vi } from 'vitest';
import { emittedWarnings } from '../../../../src/base/options.js';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

let queue: JobQueue;

beforeEach(async () => {
  const clock = new TestClock();
  queue = new JobQueue(new MemoryJobStore(clock), 'q');
  await queue.enqueueAll(['a', 'b'].map((id) => ({ id, payload: 0 })));
  await queue.nack((await queue.lease())[0]!, { reason: 'declined', dead: true });
  await clock.advance(10);
  emittedWarnings.clear();
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  return () => {
    queue.close();
    warn.mockRestore();
  };
});

const CALLS = {
  delete: (given: never) => queue.delete(given),
  cancel: (given: never) => queue.cancel('b', given),
  removeAll: (given: never) => Reflect.apply(queue.admin.removeAll, queue.admin, [given]),
  purgeDead: (given: never) => queue.admin.purgeDead(given),
};

async function jobsLeft(): Promise<number> {
  const { ready, dead } = await queue.admin.stats();
  return ready + dead;
}

it.each<[keyof typeof CALLS, unknown, number]>([
  ['delete', { force: true }, 0],
  ['removeAll', { force: true }, 0],
  ['cancel', 'the customer asked', 1],
  ['cancel', new Error('too late'), 1],
  ['cancel', { reason: 'duplicate', by: 'ann' }, 1],
  ['purgeDead', { olderThanMs: 5, name: 'nightly', everyMs: 9 }, 1],
  ['purgeDead', { olderThanMs: 50, name: 'nightly' }, 2],
  ['purgeDead', { olderThanMs: 5, dryRun: false }, 1],
])('%s with %j warns and proceeds', async (method, given, left) => {
  await CALLS[method](given as never);
  expect([await jobsLeft(), emittedWarnings.size > 0]).toEqual([left, true]);
});

it.each<[keyof typeof CALLS, unknown]>([
  ['delete', { onlyEmtpy: true }],
  ['delete', { force: false }],
  ['delete', { force: true, dryRun: true }],
  ['delete', true],
  ['removeAll', { tenant: 'acme' }],
  ['removeAll', 'dead'],
  ['cancel', { withChildern: false }],
  ['cancel', { removeChildren: false }],
  ['cancel', { dry_run: true }],
  ['cancel', 'delayed'],
  ['cancel', false],
  ['purgeDead', 604_800_000],
  ['purgeDead', { days: 7 }],
  ['purgeDead', { olderThanMs: 5, tenantId: 7 }],
  ['purgeDead', { olderThanMs: 5, group: 'g' }],
  ['purgeDead', { olderThanMs: 5, reason: 'timeout' }],
  ['purgeDead', { olderThanMs: 5, dryRun: true }],
])('%s with %j throws and deletes nothing', async (method, given) => {
  await expect(CALLS[method](given as never)).rejects.toThrow('Nothing was deleted');
  expect(await jobsLeft()).toBe(2);
});

it('deletions can be passed to the map() of arrays and streams', async () => {
  expect(await Promise.all([['a']].map(queue.admin.purge, queue.admin))).toEqual([[true]]);
  const cancel: (id: string) => Promise<boolean> = queue.cancel.bind(queue);
  expect(await Readable.from(['b']).map(cancel).toArray()).toEqual([true]);
  expect(await Promise.all(['b'].map(queue.cancel, queue))).toEqual([false]);
});

it.each<[unknown, object]>([
  [{ name: 'unlimited' }, {}],
  [{ name: 'unlimited', price: 90, date: 'today' }, {}],
  [{ concurrancy: 3 }, { concurrency: 1 }],
  [{ name: 'basic', maxConcurrent: 3 }, { concurrency: 1 }],
  [{ name: 'basic', rat: { capacity: 1, perSecond: 1 } }, { concurrency: 1 }],
  [{ slots: 3 }, { concurrency: 1 }],
  [3, { concurrency: 1 }],
])('the limits %j warn and leave %j', async (given, left) => {
  await queue.admin.limit('queue', { concurrency: 1 });
  await queue.admin.limit('queue', given as never);
  expect([await queue.admin.limits('queue'), emittedWarnings.size > 0]).toEqual([left, true]);
});
