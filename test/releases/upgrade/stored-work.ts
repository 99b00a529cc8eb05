// What 0.3.0 added to the stored data: functions, expiring hash fields, HyperLogLogs, geo sets, and
// jobs in every state. make-more-data.ts stores it, and data.test.ts looks for it.

import type { Redis } from 'ioredis';
import type * as Jobs from '../../../src/client/jobs/jobs.js';

/** 2100-01-01. */
export const EXPIRES_AT = 4_102_444_800_000;
export const LARGE_MESSAGE_BYTES = 720_000;
/** Enough keys that both shards get some. */
export const SHARDED_KEYS = Array.from({ length: 30 }, (_, n) => `spread:${n}`);

const DAY_MS = 86_400_000;
const DECADE_MS = 3650 * DAY_MS;

export async function storeValues(redis: Redis, name: string): Promise<void> {
  const code = `redis.register_function('${name}', function() return 'from ${name}' end)`;
  await redis.call('FUNCTION', 'LOAD', `#!lua name=${name}\n${code}`);
  await redis.hset(`${name}:hash`, 'permanent', 1, 'expiring', 2);
  await redis.call('HPEXPIREAT', `${name}:hash`, EXPIRES_AT, 'FIELDS', 1, 'expiring');
  await redis.pfadd(`${name}:visitors`, 'ann', 'bob', 'eve');
  await redis.geoadd(`${name}:cities`, 10.75, 59.91, 'Oslo');
}

/** Each job's id is its state, and so is its payload. */
export async function storeJobs(redis: Redis, library: typeof Jobs): Promise<void> {
  const queue = new library.JobQueue(new library.RedisJobStore(redis), 'work');
  const add = (id: string, more: Partial<Jobs.NewJob> = {}) =>
    queue.enqueue({ id, payload: id, ...more });
  const next = async () => (await queue.lease({ leaseMs: DAY_MS }))[0]!;

  await add('done', { keepResult: true });
  await queue.ack(await next(), 42);
  await add('dead', { attempts: 1 });
  await queue.nack(await next(), { reason: 'permanent failure' });
  await add('retried');
  await queue.nack(await next(), { reason: 'temporary failure', delayMs: DECADE_MS });
  await add('leased');
  await next();
  await add('delayed', { delayMs: DECADE_MS });
  await add('held');
  await queue.admin.hold(['held']);
  await add('parent', { children: [{ id: 'child', payload: 'child' }] });
  await add('ready', { headers: { trace: '1' }, group: 'tenant', idempotencyKey: 'only-once' });
  queue.close();
  // The result and the idempotency key would expire within days.
  for (const key of await redis.keys('helios:jobs:*')) await redis.pexpireat(key, EXPIRES_AT, 'XX');
}
