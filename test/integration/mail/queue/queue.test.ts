// The steps of the mail queue with a real store, including lost replies and expired leases.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Store } from '../../../../src/client/connection/store.js';
import { parseStoreUrl, type StoreAddress } from '../../../../src/client/connection/store-url.js';
import type { Job } from '../../../../src/client/jobs/job.js';
import type { JobStore, StoreValue } from '../../../../src/client/jobs/store.js';
import {
  type Failures,
  MailQueue,
  type MessageFacts,
  type NewMessage,
  PART_BYTES,
} from '../../../../src/mail/queue/queue.js';
import { QueueControl } from '../../../../src/mail/queue/queue-control.js';
import { type Logger, silentLogger } from '../../../../src/observe/logger.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { type LogLine, recordingLogger } from '../../../e2e/smtp/node.js';
import { removeStore, startStore, storeClient, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';
import { eventually } from '../../../harness/waiting.js';

const FACTS: MessageFacts = {
  envelope: { from: 'a@b', to: ['c@d'], eightBit: false, smtpUtf8: false },
  sizeBytes: 5,
  receivedAt: 1,
  node: 'n',
  clientIp: '::1',
  helo: 'h',
  user: '',
};
const BODY = Buffer.from('hello\xff', 'latin1');
const BOUNCE: NewMessage = { id: 'bounce', facts: FACTS, body: Buffer.from('returned') };

const failuresOf = (reason: string, bounce: NewMessage | null = null): Failures => {
  return { reason, recipients: [{ to: 'c@d', code: 550, reason }], bounce };
};

function storeAt(
  address: StoreAddress,
  more: { log?: Logger; commandTimeoutMs?: number; busyTimeoutMs?: number } = {},
): Store {
  return new Store({
    address,
    cluster: false,
    commandTimeoutMs: 1_000,
    tls: { ca: undefined, cert: undefined, key: undefined, verify: true },
    clientName: 'test',
    clock: systemClock,
    log: silentLogger,
    observe: () => undefined,
    ...more,
  });
}

it('logs a frozen store once per cause, in plain language', async () => {
  const frozen = createServer(() => {}).listen(0, '127.0.0.1');
  await once(frozen, 'listening');
  const { port } = frozen.address() as AddressInfo;
  const lines: LogLine[] = [];
  let retries = 0;
  const log = { ...recordingLogger(lines), debug: () => void (retries += 1) };
  const address = parseStoreUrl(`redis://127.0.0.1:${port}`) as StoreAddress;
  const store = storeAt(address, { log, commandTimeoutMs: 30 });
  await eventually('it has tried several times', () => retries > 3);
  store.close();
  frozen.close();
  expect(lines.map(({ reason }) => reason)).toEqual(['no answer in time']);
});

it('many callers can wait for an unavailable store without a warning', async () => {
  const warnings: Error[] = [];
  const onWarning = (warning: Error): void => void warnings.push(warning);
  process.on('warning', onWarning);
  const store = storeAt(parseStoreUrl('redis://127.0.0.1:1') as StoreAddress);
  const waits = Array.from({ length: 30 }, () => store.waitUntilUp(20));
  expect(new Set(await Promise.all(waits))).toEqual(new Set([false]));
  store.close();
  process.off('warning', onWarning);
  expect(warnings).toEqual([]);
});

it('a command outlasts its timeout while the replies to earlier ones arrive', async () => {
  const server = await startStore();
  const store = storeAt(parseStoreUrl(urlOf(server)) as StoreAddress, { busyTimeoutMs: 1_000 });
  onTestFinished(() => {
    store.close();
    return removeStore(server);
  });
  await store.waitUntilUp(10_000);
  const pops = Array.from({ length: 12 }, () => store.command('blpop', 'empty', 0.1));
  expect(await Promise.all(pops)).toEqual(Array(12).fill(null));
});

describe('MailQueue', () => {
  let server: Daemon;
  let store: Store;
  let queue: MailQueue;
  let redis: Redis;

  beforeAll(async () => {
    server = await startStore();
    const address = parseStoreUrl(urlOf(server));
    if (typeof address === 'string') throw new Error(address);
    store = storeAt(address);
    const settings = { commitTimeoutMs: 1_000, orphanTtlMs: 60_000, failedRetentionMs: 100 };
    const destinationOf = (to: string): string => to.split('@')[1] ?? '';
    queue = new MailQueue(store, 't:', { ...settings, destinationOf, onDamage: () => {} });
    redis = storeClient(server);
    expect(await store.waitUntilUp(2_000)).toBe(true);
  });

  afterAll(async () => {
    redis.disconnect();
    store.close();
    await removeStore(server);
  });

  beforeEach(() => redis.flushall());

  const lease = (): Promise<Job[]> => queue.jobs.lease({ max: 10 });
  const leaseOne = async (): Promise<Job> => {
    const [found] = await lease();
    if (found === undefined) throw new Error('nothing to lease');
    return found;
  };
  const bodyOf = async (job: Job): Promise<Buffer> => {
    const parts: Buffer[] = [];
    for await (const part of queue.body(job)) parts.push(part);
    return Buffer.concat(parts);
  };

  it('stores a message with its body', async () => {
    await queue.commit('m1', FACTS, BODY);
    await queue.commit('m1', FACTS, BODY);
    expect(await queue.depth()).toEqual({ pending: 1, leased: 0, failed: 0 });
    const job = await leaseOne();
    expect(job.group).toBe('d');
    expect(queue.message(job)).toEqual({ id: 'm1', facts: FACTS, attempt: 1, failures: [] });
    expect(await bodyOf(job)).toEqual(BODY);
    expect(await queue.ack(job)).toBe(true);
    expect(await queue.depth()).toEqual({ pending: 0, leased: 0, failed: 0 });
  });

  it('does not show a message with an incomplete body, whose parts expire', async () => {
    await queue.putPart('m2', 0, BODY);
    expect(await redis.pttl('t:{bodies}:job:m2:0')).toBeGreaterThan(50_000);
    await expect(queue.commit('m2', FACTS, 2)).rejects.toThrow(/one of its parts is not/);
    expect(await queue.depth()).toEqual({ pending: 0, leased: 0, failed: 0 });
    await queue.putPart('m2', 1, BODY);
    await queue.commit('m2', FACTS, 2);
    expect(await redis.pttl('t:{bodies}:job:m2:0')).toBe(-1);
    const control = new QueueControl(store, 't:', systemClock);
    const shown: Buffer[] = [];
    for await (const part of (await control.body('m2'))!) shown.push(part);
    expect(shown).toEqual([BODY, BODY]);
    expect(await bodyOf(await leaseOne())).toEqual(Buffer.concat([BODY, BODY]));
  });

  it('lists nothing for an empty queue', async () => {
    const control = new QueueControl(store, 'none:', systemClock);
    expect(await control.list({}, 10)).toEqual({ total: 0, messages: [] });
  });

  it('keeps a failed message with its reason but no body, then deletes it', async () => {
    await queue.putPart('m', 0, BODY);
    await queue.commit('m', FACTS, 1);
    await queue.commit('n', FACTS, BODY);
    for (const job of await lease()) {
      expect(await queue.fail(job, failuresOf('no such user'))).toBe(true);
    }
    const recipients = [{ to: 'c@d', code: 550, reason: 'no such user' }];
    expect(await queue.failures(5)).toMatchObject([
      { id: 'n', reason: 'no such user', recipients },
      { id: 'm' },
    ]);
    expect(await redis.exists('t:{bodies}:job:m:0')).toBe(0);
    expect(await redis.hget('t:{q}:state', 'n')).not.toContain(BODY.toString('base64'));
    await eventually('they are purged', async () => {
      await queue.purge();
      return (await queue.depth()).failed === 0;
    });
    expect(await redis.keys('t:*job:*')).toEqual([]);
  });

  /** A deferral moves the job's data into its state record just before the read of its own key. */
  async function controlBesideDeferral(): Promise<QueueControl> {
    const facts = { ...FACTS, isInHistory: true };
    await queue.commit('m1', facts, Buffer.alloc(20_000, 'x'));
    const job = await leaseOne();
    const command = async (name: string, ...args: readonly StoreValue[]): Promise<unknown> => {
      if (name === 'getrange' || name === 'mget') {
        await queue.retry(job, facts, 60_000, { reason: 'later', recipients: [], bounce: null });
        expect(await redis.exists('t:{q}:job:m1')).toBe(0);
      }
      return store.command(name, ...args);
    };
    const racing: JobStore = {
      command,
      script: (...call) => store.script(...call),
      bytes: (key) => store.bytes(key),
      openWaiter: () => store.openWaiter(),
    };
    return new QueueControl(racing, 't:', systemClock);
  }

  it('records the deletion of a message that is being deferred', async () => {
    const control = await controlBesideDeferral();
    expect(await control.change('delete', ['m1'])).toEqual([true]);
    const events = await redis.xrange('t:{q}:history', '-', '+');
    expect(events.map(([, [, event]]) => JSON.parse(event!))).toMatchObject([
      { type: 'deleted', to: 'c@d' },
    ]);
  });

  it('shows a message that is being deferred', async () => {
    const control = await controlBesideDeferral();
    expect(await control.show('m1')).toMatchObject({ from: 'a@b', to: ['c@d'] });
  });

  it('creates one job per destination, all sharing a large body', async () => {
    const to = ['a@one', 'b@two', 'c@one', 'd@three'];
    const facts = { ...FACTS, envelope: { ...FACTS.envelope, to } };
    const body = Buffer.alloc(PART_BYTES / 2, 'x');
    await queue.commit('m', facts, body);
    const jobs = await lease();
    const recipients = (job: Job): readonly string[] => queue.message(job).facts.envelope.to;
    expect(jobs.map((job) => [job.id, job.group, recipients(job)])).toEqual([
      ['m', 'one', ['a@one', 'c@one']],
      ['m.2', 'two', ['b@two']],
      ['m.3', 'three', ['d@three']],
    ]);
    const [first, second, third] = jobs as [Job, Job, Job];
    expect(await queue.ack(first)).toBe(true);
    expect(await queue.fail(third, failuresOf('550 no'))).toBe(true);
    expect(await bodyOf(second)).toEqual(body);
    expect(await queue.ack(second)).toBe(true);
    expect(await redis.keys('t:{bodies}:job:*')).toEqual([]);
  });

  it('splits a long recipient list for one destination', async () => {
    const to = Array.from({ length: 250 }, (_, at) => `r${at}@one`);
    await queue.commit('m', { ...FACTS, envelope: { ...FACTS.envelope, to } }, BODY);
    const parts = (await lease()).map((job) => queue.message(job).facts.envelope.to);
    expect(parts.map((part) => part.length)).toEqual([100, 100, 50]);
    expect(parts.flat()).toEqual(to);
  });

  it('finds an orphaned body', async () => {
    await queue.putPart('m', 0, BODY);
    await queue.putPart('n', 0, BODY);
    await queue.commit('m', FACTS, 1);
    await queue.commit('n', FACTS, 1);
    // As if the node died right after this step.
    const [first] = await lease();
    expect(await queue.jobs.ack(first!)).toBe(true);
    await queue.purge();
    expect(await redis.exists('t:{bodies}:job:m:0', 't:{bodies}:job:n:0')).toBe(2);
    // An hour later.
    for (const id of ['m', 'n']) await redis.zadd('t:{bodies}:delayed', 1, id);
    await queue.purge();
    expect(await redis.exists('t:{bodies}:job:m:0')).toBe(0);
    expect(await redis.exists('t:{bodies}:job:n:0')).toBe(1);
  });

  it.each(['retry', 'fail'] as const)('queues a bounce in the same step as %s', async (step) => {
    await queue.commit('m', FACTS, BODY);
    const only = await leaseOne();
    const failures = failuresOf('550 no', BOUNCE);
    const run = (): Promise<boolean> =>
      step === 'fail' ? queue.fail(only, failures) : queue.retry(only, FACTS, 60_000, failures);
    expect(await run()).toBe(true);
    expect(await run()).toBe(false);
    const bounce = await leaseOne();
    expect(bounce.id).toBe('bounce');
    expect(queue.message(bounce).facts).toEqual(FACTS);
    expect(await bodyOf(bounce)).toEqual(BOUNCE.body);
    expect(await queue.ack(bounce)).toBe(true);
    expect(await lease()).toEqual([]);
  });

  it('loads its scripts again if the store has lost them', async () => {
    await queue.commit('m', FACTS, BODY);
    await redis.script('FLUSH');
    await queue.commit('n', FACTS, BODY);
    expect((await queue.depth()).pending).toBe(2);
  });
});
