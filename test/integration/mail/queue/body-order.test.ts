// A job is pipelined behind its large body, and is never added without it.

import { rmSync } from 'node:fs';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../../../src/base/protocol/key-slot.js';
import { type JobStore, RedisJobStore } from '../../../../src/client/jobs/store.js';
import { MailQueue, type MessageFacts, PART_BYTES } from '../../../../src/mail/queue/queue.js';
import { connectCalls, urlOf } from '../../../e2e/smtp/store.js';
import { type Daemon, startAlone } from '../../../harness/daemon.js';
import { HAS_REDIS, RedisServer } from '../../../harness/redis-server.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { at } from '../../cli/run-cli.js';

const FACTS: MessageFacts = {
  envelope: { from: 'a@b', to: ['c@one', 'd@two'], eightBit: false, smtpUtf8: false },
  sizeBytes: PART_BYTES,
  receivedAt: 1,
  node: 'n',
  clientIp: '::1',
  helo: 'h',
  user: '',
};
const BODY = Buffer.alloc(PART_BYTES, 'x');
const SETTINGS = {
  commitTimeoutMs: 10_000,
  orphanTtlMs: 60_000,
  failedRetentionMs: 100,
  destinationOf: (to: string): string => to.split('@')[1]!,
  onDamage: () => {},
};

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

type Send = () => Promise<unknown>;
type Hook = (send: Send) => Promise<unknown>;

function deferred() {
  let resolve!: (value: unknown) => void;
  const promise = new Promise((done) => (resolve = done));
  return { promise, resolve };
}

/** A queue whose scripts for bodies and for jobs go through hooks. */
function hookedQueue(redis: Redis, hooks: { body?: Hook; jobs?: Hook }): MailQueue {
  const store: JobStore = new RedisJobStore(redis);
  const script = store.script.bind(store);
  store.script = (source, keys, args) => {
    const hook = keys[0]!.includes('{bodies}') ? hooks.body : hooks.jobs;
    const send = () => script(source, keys, args);
    return hook === undefined ? send() : hook(send);
  };
  const queue = new MailQueue(store, 't:', SETTINGS);
  onTestFinished(() => queue.close());
  return queue;
}

function defineTests(start: () => Promise<Daemon>): void {
  let server: Daemon;
  let redis: Redis;
  const jobCount = (): Promise<number> => redis.hlen('t:{q}:state');
  beforeAll(async () => {
    server = await start();
    redis = new Redis(server.port);
    // Loads the scripts, so that no call is repeated for NOSCRIPT.
    const queue = new MailQueue(new RedisJobStore(redis), 't:', SETTINGS);
    await queue.commit('first', FACTS, BODY);
    queue.close();
  });
  afterAll(async () => {
    redis.disconnect();
    await server.kill();
  });
  beforeEach(() => redis.flushall());

  it('adds the jobs before the reply for their body arrives', async () => {
    const added = deferred();
    const queue = hookedQueue(redis, {
      body: (send) => send().finally(() => added.promise),
      jobs: (send) => send().finally(() => added.resolve(jobCount())),
    });
    expect(await queue.commit('m', FACTS, BODY)).toBe('m');
    expect(await added.promise).toBe(2);
  });

  it('refuses jobs that overtake their body, and adds them after it', async () => {
    const overtaken = deferred();
    const queue = hookedQueue(redis, {
      body: (send) => overtaken.promise.then(send),
      jobs: (send) => send().finally(() => overtaken.resolve(jobCount())),
    });
    expect(await queue.commit('m', FACTS, BODY)).toBe('m');
    expect([await overtaken.promise, await jobCount()]).toEqual([0, 2]);
  });

  it('refuses jobs whose body was confirmed and then lost', async () => {
    const lost = deferred();
    const queue = hookedQueue(redis, {
      body: (send) => send().finally(() => lost.resolve(redis.flushall())),
      jobs: (send) => lost.promise.then(send),
    });
    await expect(queue.commit('m', FACTS, BODY)).rejects.toMatchObject({ code: 'E_JOB_PART' });
    expect(await jobCount()).toBe(0);
  });

  it('reports why the body was refused', async () => {
    const queue = hookedQueue(redis, { body: () => redis.eval('return {err="OOM full"}', 0) });
    await expect(queue.commit('m', FACTS, BODY)).rejects.toThrow('OOM');
    expect(await jobCount()).toBe(0);
  });
}

describe('on Helios', () => defineTests(() => startAlone(`${directory}/helios`)));
describe.skipIf(!HAS_REDIS)('on Redis', () => defineTests(() => RedisServer.start(directory)));

it('accepts mail when its bodies have just moved to another shard', async () => {
  const start = (name: string): Promise<Daemon> => startAlone(`${directory}/${name}`);
  const [first, second] = await Promise.all([start('first'), start('second')]);
  onTestFinished(async () => void (await Promise.all([first.kill(), second.kill()])));
  const calls = await connectCalls(urlOf(first));
  onTestFinished(() => calls.store.close());
  const queue = new MailQueue(calls, 't:', SETTINGS);
  onTestFinished(() => queue.close());
  await queue.commit('before', FACTS, BODY);
  expect(await ask(first.port, 'GROUPS CROSSSLOT')).toBe('');

  const target = `127.0.0.1:${second.port}`;
  expect((await at(first, 'shards', 'add', target)).code).toBe(0);
  expect((await at(first, 'shards', 'move', String(keySlot('bodies')), target)).code).toBe(0);
  expect(calls.store.isCluster).toBe(false);
  await Promise.all([
    queue.commit('large', FACTS, BODY),
    queue.commit('small', FACTS, Buffer.from('x')),
  ]);
  expect(calls.store.isCluster).toBe(true);
  await queue.commit('after', FACTS, BODY);
  expect(await ask(first.port, 'HLEN t:{q}:state')).toBe('8');
  expect(await ask(second.port, 'HLEN t:{bodies}:state')).toBe('3');
});
