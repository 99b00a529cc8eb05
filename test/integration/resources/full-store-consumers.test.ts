// The consumers of other queue libraries, on a store that their producers have filled.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, until } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

const PAYLOAD = 'x'.repeat(20_000);

const directory = temporaryDirectory();
let server: Daemon;
let redis: Redis;

beforeAll(async () => {
  server = await startAlone(join(directory, 'data'), ['-memory-capacity=1mb']);
  redis = new Redis(server.port, '127.0.0.1');
});

afterAll(async () => {
  redis.disconnect();
  await server.kill();
  rmSync(directory, { recursive: true });
});

beforeEach(() => redis.flushall());

/** Produces until the store refuses. Returns the number of jobs. */
async function fill(produce: () => Promise<unknown>): Promise<number> {
  for (let count = 0; count < 1000; count++) {
    const error = await produce().then(
      () => null,
      (reason: Error) => reason,
    );
    if (error === null) continue;
    expect(error.message).toContain('OOM');
    return count;
  }
  throw new Error('the producer was never refused');
}

test('at the hard limit, BullMQ gets jobs once its queue is declared, and then drains it', async () => {
  const connection = { host: '127.0.0.1', port: server.port };
  const queue = new Queue('reports', { connection });
  onTestFinished(() => queue.close());
  const count = await fill(() => queue.add('report', PAYLOAD, { removeOnComplete: true }));

  const crashed = new Worker('reports', null, { connection });
  await expect(crashed.getNextJob('token')).rejects.toThrow('OOM');
  const { out } = await at(server, 'doctor');
  const [advice] = /KEYRULES DECLARE QUEUE bull:NAME:/.exec(out.replace(/\s+/g, ' '))!;
  await ask(server.port, advice.replace('NAME', 'reports'));
  const abandoned = await crashed.getNextJob('token');
  expect(await abandoned!.extendLock('token', 1)).toBe(1);
  await crashed.close(true);

  let completed = 0;
  const worker = new Worker('reports', async () => {}, { connection, stalledInterval: 100 });
  onTestFinished(() => worker.close(true));
  worker.on('completed', () => completed++);
  await until(() => completed === count);
  await queue.add('report', PAYLOAD);
});

test('a list consumer moves a job, waits for one, and acknowledges in a transaction', async () => {
  await fill(() => redis.lpush('queue', PAYLOAD));
  const waiter = redis.duplicate();
  onTestFinished(() => waiter.disconnect());
  const taken = waiter.blmove('ready', 'working', 'RIGHT', 'LEFT', 0);
  await eventually('the consumer waits', async () =>
    (await redis.info('clients')).includes('blocked_clients:1'),
  );
  await redis.rpoplpush('queue', 'ready');
  expect(await taken).toBe(PAYLOAD);
  await expect(redis.multi().del('queue').set('a', 'b').exec()).rejects.toThrow('EXECABORT');
  expect(await redis.multi().lrem('working', 1, PAYLOAD).exec()).toEqual([[null, 1]]);
});

test('a stream consumer creates its group, reads, and acknowledges in a transaction', async () => {
  const count = await fill(() => redis.xadd('jobs', '*', 'payload', PAYLOAD));
  await redis.xgroup('CREATE', 'jobs', 'workers', '0', 'MKSTREAM');
  await expect(redis.xgroup('CREATE', 'jobs', 'workers', '0')).rejects.toThrow('BUSYGROUP');
  await redis.xgroup('CREATECONSUMER', 'jobs', 'workers', 'one');
  await redis.xreadgroup('GROUP', 'workers', 'one', 'STREAMS', 'jobs', '>');
  const ids = (await redis.xrange('jobs', '-', '+')).map(([id]) => id);
  const acknowledgement = redis
    .multi()
    .xack('jobs', 'workers', ...ids)
    .xdel('jobs', ...ids);
  expect(await acknowledgement.exec()).toEqual([
    [null, count],
    [null, count],
  ]);
});

test.each(['eval', 'eval_ro'])('INFO in %s shows maxmemory and its policy', async (command) => {
  await redis.config('SET', 'maxmemory', '500000', 'maxmemory-policy', 'volatile-ttl');
  onTestFinished(async () => {
    await redis.config('SET', 'maxmemory', '0', 'maxmemory-policy', 'noeviction');
  });
  const text = await redis.call(command, "return redis.call('INFO', 'memory')", 0);
  expect(text).toMatch(/^maxmemory:500000\r$.*^maxmemory_policy:volatile-ttl\r$/ms);
});
