// A call that changes or removes jobs refuses an argument that it does not understand.

import { beforeEach, expect, it } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

let queue: JobQueue;

beforeEach(async () => {
  const clock = new TestClock();
  queue = new JobQueue(new MemoryJobStore(clock), 'q');
  await queue.enqueueAll(['a', 'b'].map((id) => ({ id, payload: 0 })));
  await queue.nack((await queue.lease())[0]!, { reason: 'declined', dead: true });
  await clock.advance(10);
  return () => queue.close();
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

it.each<[keyof typeof CALLS, unknown]>([
  ['delete', { onlyEmtpy: true }],
  ['delete', { force: false }],
  ['delete', { force: true, dryRun: true }],
  ['delete', true],
  ['delete', { onlyEmpty: 'yes' }],
  ['cancel', { withChildren: 'false' }],
  ['purgeDead', { olderThanMs: 5, tenant_id: 7 }],
  ['purgeDead', { olderThanMs: -1 }],
  ['purgeDead', new Date(0)],
  ['purgeDead', new Map([['olderThanMs', 50]])],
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
  await expect(CALLS[method](given as never)).rejects.toMatchObject({ code: 'E_JOB' });
  expect(await jobsLeft()).toBe(2);
});

it.each<[keyof typeof CALLS, string]>([
  ['purgeDead', 'ids'],
  ['purgeDead', 'olderThanMs'],
  ['delete', 'tenant'],
  ['delete', 'onlyEmpty'],
  ['cancel', 'tenant'],
  ['removeAll', 'tenant'],
])('%s with an undefined %s throws and deletes nothing', async (method, name) => {
  await expect(CALLS[method]({ [name]: undefined } as never)).rejects.toThrow(name);
  expect(await jobsLeft()).toBe(2);
});

it.each<[keyof typeof CALLS, unknown]>([
  ['purgeDead', undefined],
  ['purgeDead', { olderThanMs: 0, withChildren: undefined }],
  ['delete', {}],
  ['delete', { onlyEmpty: false }],
  ['cancel', { withChildren: undefined }],
  ['removeAll', {}],
])('%s with %o deletes', async (method, given) => {
  await CALLS[method](given as never);
  expect(await jobsLeft()).toBeLessThan(2);
});

it.each<[keyof JobQueue['admin'], unknown[]]>([
  ['retry', [['a']]],
  ['runNow', [['a']]],
  ['hurry', [['b']]],
  ['hold', [['b']]],
  ['release', [['b']]],
  ['retryDead', []],
  ['pause', []],
  ['resume', []],
])('%s refuses options, since it has none', async (method, args) => {
  const before = await queue.admin.stats();
  const call = Reflect.apply(queue.admin[method], queue.admin, [...args, { group: 'g' }]);
  await expect(call).rejects.toThrow('has no option "group"');
  expect(await queue.admin.stats()).toEqual(before);
});

it.each<unknown>([
  { name: 'unlimited' },
  { concurrancy: 3 },
  { rate: { capacity: 1, perSecond: 1, burst: 2 } },
  3,
  false,
])('the limits %j throw and leave the old ones', async (given) => {
  await queue.admin.limit('queue', { concurrency: 1 });
  await expect(queue.admin.limit('queue', given as never)).rejects.toMatchObject({ code: 'E_JOB' });
  expect(await queue.admin.limits('queue')).toEqual({ concurrency: 1 });
});
