// Mail nodes whose queue has reached queue.max_size, or whose store is out of memory.

import type { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { queueSizeFindings } from '../../../src/mail/diagnostics/queue-size-findings.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { queueSize } from '../../../src/mail/queue/queue-size.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, type MessageOptions, queueIdOf, SmtpClient, sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { httpJson, startNode, testYaml } from './node.js';
import { removeStore, startRedis, startStore, storeClient, urlOf } from './store.js';

const NAMESPACE = 'helios:mail:';
const NO_STORAGE = /^452 4\.3\.1 /;
const MB = 2 ** 20;

let store: Daemon;
let redis: Redis;
let sink: Sink;
const nodes: SmtpNode[] = [];

async function startWith(queue: string, more = {}): Promise<SmtpNode> {
  const node = await startNode({
    id: `smtp-${nodes.length + 1}`,
    storeUrl: urlOf(store),
    nextHopPort: sink.port,
    yaml: testYaml({ queue, ...more }),
  });
  nodes.push(node);
  return node;
}

async function expectAccepted(
  node: SmtpNode,
  bytes: number,
  to = 'one@example.net',
): Promise<string> {
  const reply = await sendOne(node.smtpPort, { body: largeMessage(bytes), to: [to] });
  expect(reply).toMatch(/^250 /);
  return queueIdOf(reply);
}

/** The first call may join a measurement that began before the test's last change. */
async function measureQueueSize({ service }: SmtpNode): Promise<void> {
  await service.capacity.measure();
  await service.capacity.measure();
}

async function doctor(node: SmtpNode): Promise<string> {
  await measureQueueSize(node);
  await node.cluster.announce('active');
  const findings = await queueSizeFindings(node.service.store, NAMESPACE);
  return findings.map(({ level, what }) => `${level}: ${what}`).join('\n');
}

async function beginData(node: SmtpNode, options = ''): Promise<SmtpClient> {
  const client = SmtpClient.open(node.smtpPort);
  await client.reply();
  await client.say('EHLO client.test');
  await client.say('MAIL FROM:<ann@example.org>');
  await client.say(`RCPT TO:<bob@example.net>${options}`);
  expect(await client.say('DATA')).toMatch(/^354/);
  return client;
}

const bodyParts = (): Promise<string[]> => redis.keys(`${NAMESPACE}{bodies}:job:*`);

for (const [name, start, isInstalled] of [
  ['Helios', startStore, true],
  ['redis-server', startRedis, HAS_REDIS],
] as const) {
  describe.skipIf(!isInstalled)(`mail on ${name}`, () => {
    beforeAll(async () => {
      store = await start();
      redis = storeClient(store);
    });

    afterAll(async () => {
      redis.disconnect();
      await removeStore(store);
    });

    beforeEach(async () => {
      await redis.config('SET', 'maxmemory', '0');
      await redis.flushall();
      sink = await startSink({
        rcpt: (to) => (to.startsWith('unknown') ? refuse(550, '5.1.1 No such user') : undefined),
      });
    });

    afterEach(async () => {
      await Promise.all(nodes.splice(0).map((node) => node.stop()));
      await sink.close();
    });

    test('gets 452 at queue.max_size on every node, until the queue has drained', async () => {
      const node = await startWith('{ concurrency: 0, max_size: 1mb }');
      expect(await doctor(node)).toBe('');
      await expectAccepted(node, 0.85 * MB);
      expect(await doctor(node)).toMatch(/^warning: .*nearly full \(87\d KB of 1.0 MB/);
      await expectAccepted(node, 0.2 * MB);
      expect(await sendOne(node.smtpPort)).toMatch(NO_STORAGE);
      expect(await doctor(node)).toMatch(/^problem: new mail gets 452/);
      expect(await httpJson(node.httpPort, '/readyz')).toMatchObject({ status: 'ready' });
      const metrics = await node.metrics.registry.metrics();
      expect(metrics).toMatch(/^queue_size_bytes\S* 11\d{5}$/m);
      expect(metrics).toMatch(/^queue_max_size_bytes\S* 1048576$/m);
      expect(metrics).toMatch(/^queue_full\S* 1$/m);

      const other = await startWith('{ concurrency: 0, max_size: 1mb }');
      expect(await sendOne(other.smtpPort)).toMatch(NO_STORAGE);
      const bounce = { from: '', body: largeMessage(0.25 * MB) };
      expect(await sendOne(other.smtpPort, bounce)).toMatch(/^250 /);
      expect(await sendOne(other.smtpPort, bounce)).toMatch(NO_STORAGE);

      await other.stop();
      await startWith('{}');
      await eventually('the bodies are deleted', async () => (await bodyParts()).length === 0);
      expect(await doctor(node)).toBe('');
      await expectAccepted(node, 100);
    });

    test.each([
      ['a login', 'shop', 'news@example.org', 20_000],
      ['a login with the null sender', 'shop', '', 20_000],
      ['a login with large messages', 'shop', 'news@example.org', 70_000],
      ['mail without a login', '', 'news@N.example', 20_000],
    ])('leaves room for other logins when %s fills the queue', async (_, user, from, bytes) => {
      const users = ['shop', 'bank', 'club'].map((one) => authUser(one, 'secret'));
      const smtp = JSON.stringify({ auth: { allow_without_tls: true, users } });
      const node = await startWith('{ concurrency: 0, max_size: 1mb }', { smtp });
      const send = (login: string, options: MessageOptions): Promise<string> =>
        sendOne(node.smtpPort, { ...options, ...(login && { login: [login, 'secret'] }) });
      const fill = async (login: string, sender: string, size: number): Promise<number> => {
        for (let count = 0; ; count += 1) {
          const message = { from: sender.replace('N', `d${count}`), body: largeMessage(size) };
          if (NO_STORAGE.test(await send(login, message))) return node.service.capacity.use.bytes;
          await measureQueueSize(node);
        }
      };
      const alone = await fill(user, from, bytes);
      expect(alone).toBeGreaterThanOrEqual(MB);
      expect(alone).toBeLessThan(1.08 * MB);
      expect(await fill('bank', 'news@example.org', 15_000)).toBeGreaterThan(alone + 0.09 * MB);
      expect(await send('club', {})).toMatch(/^250 /);
      expect(await httpJson(node.httpPort, '/readyz')).toMatchObject({ status: 'ready' });
    });

    test('leaves the same room for a small login however far the largest has overshot', async () => {
      const users = ['acme', 'shop'].map((one) => authUser(one, 'secret'));
      const smtp = JSON.stringify({ auth: { allow_without_tls: true, users } });
      const node = await startWith('{ concurrency: 0, max_size: 1mb }', { smtp });
      const send = (login: string, bytes: number): Promise<string> =>
        sendOne(node.smtpPort, { login: [login, 'secret'], body: largeMessage(bytes) });
      expect(await send('acme', 2 * MB)).toMatch(/^250 /);
      expect(await send('shop', 0.06 * MB)).toMatch(/^250 /);
      expect(await send('acme', 100)).toMatch(NO_STORAGE);
      expect(await doctor(node)).toMatch(/^problem: login acme fills the mail queue/);
      expect(await httpJson(node.httpPort, '/readyz')).toMatchObject({ status: 'ready' });
      expect(JSON.stringify(await httpJson(node.httpPort, '/nodes'))).not.toContain('acme');
      expect(await send('shop', 0.06 * MB)).toMatch(/^250 /);
      expect(await send('shop', 100)).toMatch(NO_STORAGE);
    });

    test('may use half of maxmemory by default, and has no limit with max_size 0', async () => {
      await redis.config('SET', 'maxmemory', '20mb');
      expect((await startWith('{}')).service.capacity.use.maxBytes).toBe(10 * MB);
      expect((await startWith('{ max_size: 0 }')).service.capacity.use.maxBytes).toBe(0);
    });

    test('has its size estimated by sampling when the queue is long', async () => {
      const { service } = await startWith('{ concurrency: 0 }');
      const jobs = Array.from({ length: 1_500 }, (_, at) => ({ payload: 'x'.repeat(1_000 + at) }));
      await service.queue.jobs.enqueueAll(jobs);
      const { bytes, diskBytes } = await queueSize(service.store, NAMESPACE);
      expect(diskBytes).toBe(4096 * jobs.length);
      const perJob = bytes / jobs.length;
      expect(perJob).toBeGreaterThan(1_900);
      expect(perJob).toBeLessThan(2_300);
    });

    test('is delivered, bounced and deleted while the store is out of memory', async () => {
      const node = await startWith('{ concurrency: 0 }');
      const deleted = await expectAccepted(node, 200_000);
      const held = await expectAccepted(node, 200_000);
      await expectAccepted(node, 100, 'unknown@example.net');
      const notified = await beginData(node, ' NOTIFY=SUCCESS');
      expect(await notified.say('Subject: tell me\r\n\r\nhello\r\n.')).toMatch(/^250 /);
      notified.end();
      const late = await beginData(node);
      late.write(largeMessage(100_000));
      await eventually('its first part is stored', async () => (await bodyParts()).length === 9);

      await redis.config('SET', 'maxmemory', '1');
      expect(await late.say('.')).toMatch(NO_STORAGE);
      late.end();
      expect(await doctor(node)).toContain('the store is out of memory');
      expect(await sendOne(node.smtpPort)).toMatch(NO_STORAGE);
      expect(await httpJson(node.httpPort, '/readyz')).toEqual({
        status: 'not ready',
        reasons: ['the store is out of memory'],
      });
      const control = new QueueControl(node.service.store, NAMESPACE, systemClock);
      expect(await control.change('delete', [deleted])).toEqual([true]);
      expect(await bodyParts()).toHaveLength(4);
      expect(await control.change('hold', [held])).toEqual([true]);
      expect(await control.change('release', [held])).toEqual([true]);

      await startWith('{}');
      await sink.until(() => sink.received.length === 4);
      expect(sink.received.filter(({ from }) => from === '')).toHaveLength(2);
      await eventually('the bodies are deleted', async () => (await bodyParts()).length === 0);
      await redis.config('SET', 'maxmemory', '0');
      await measureQueueSize(node);
      await expectAccepted(node, 100);
    });
  });
}
