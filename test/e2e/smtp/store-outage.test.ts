// What clients and next hops see while a mail node has no store, and afterwards.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually, until } from '../../harness/waiting.js';
import { largeMessage, queueIdOf, SmtpClient, sendOne } from './client.js';
import { FaultyLink } from './faulty-link.js';
import { refuse, type SinkRules, startSink } from './next-hop.js';
import { endProcess, httpJson, registeredPorts, spawnNode, startNode, testYaml } from './node.js';
import { removeStore, startSingleStore, storeClient, urlOf } from './store.js';

const ENQUEUE = /^eval.*"envelope"/s;
const LIMIT_CHECK = /^eval.*\{l\}:step/s;
const QUICK_DEADLINE = '{ commit_timeout: 200ms }';

let store: Daemon;
let redis: Redis;

beforeAll(async () => {
  store = await startSingleStore();
  redis = storeClient(store);
});
beforeEach(async () => {
  await redis.flushall();
});
afterAll(async () => {
  redis.disconnect();
  await removeStore(store);
});

async function startHop(rules: SinkRules = {}) {
  const hop = await startSink(rules);
  onTestFinished(() => hop.close());
  return hop;
}

async function startLinked(sections: Record<string, string>, nextHopPort = 1, id = 'mx') {
  const link = await FaultyLink.open(store.port);
  const node = await startNode({ id, storeUrl: link.url, nextHopPort, yaml: testYaml(sections) });
  onTestFinished(async () => {
    link.heal();
    await node.stop();
    link.close();
  });
  await untilReady(node, true);
  return { node, link };
}

function untilReady(node: SmtpNode, isReady: boolean): Promise<unknown> {
  return eventually(`readiness is ${isReady}`, async () => {
    return ((await httpJson(node.httpPort, '/readyz')).status === 'ready') === isReady;
  });
}

async function greeted(port: number): Promise<SmtpClient> {
  const client = SmtpClient.open(port);
  onTestFinished(() => client.end());
  expect(await client.reply()).toMatch(/^220 /);
  await client.say('EHLO client.test');
  return client;
}

/** How many of `count` messages the limits admit. */
async function admitted({ service }: SmtpNode, count: number, user = 'ann'): Promise<number> {
  let total = 0;
  for (let at = 0; at < count; at++) {
    const { refusal } = await service.limits.take(['messages'], { client: '192.0.2.1', user });
    if (refusal === null) total += 1;
  }
  return total;
}

function gate() {
  const state = { arrivals: 0, isOpen: false };
  const pass = (): Promise<void> => {
    state.arrivals += 1;
    return until(() => state.isOpen);
  };
  return { state, pass };
}

function untilLeaseExpires(): Promise<unknown> {
  return eventually('the lease has expired', async () => {
    return (await redis.zcount('helios:mail:{q}:leased', 0, Date.now())) > 0;
  });
}

function untilQueueIsEmpty(): Promise<unknown> {
  return eventually(
    'the queue is empty',
    async () => (await redis.hlen('helios:mail:{q}:state')) === 0,
  );
}

it('stays ready during a pause, and releases the connections that closed meanwhile', async () => {
  const limits = '[{ name: open, of: open-connections, by: client, max: 1 }]';
  const { node, link } = await startLinked({ limits, queue: '{ commit_timeout: 1m }' });
  const client = await greeted(node.smtpPort);
  link.cut();
  await until(() => !node.storeUp);
  client.end();
  await until(() => node.service.sessions.size === 0);
  expect(await httpJson(node.httpPort, '/readyz')).toMatchObject({ status: 'ready' });
  const reply = sendOne(node.smtpPort);
  link.heal();
  expect(await reply).toMatch(/^250 /);
});

it('pursues an enqueue with an unknown outcome after the store counts as down', async () => {
  const hop = await startHop();
  const { node, link } = await startLinked({ queue: QUICK_DEADLINE }, hop.port);
  await sendOne(node.smtpPort);
  await untilQueueIsEmpty();
  link.cutsAtFault = true;
  link.arm(ENQUEUE, 'lost reply');
  const reply = sendOne(node.smtpPort);
  await untilReady(node, false);
  expect(await redis.hlen('helios:mail:{q}:state')).toBe(1);
  link.heal();
  expect(await reply).toMatch(/^250 /);
  await untilQueueIsEmpty();
  expect([...hop.counts().values()]).toEqual([1, 1]);
});

it('refuses an enqueue that did not happen, and refunds its quota', async () => {
  const limits = `[{ name: to, of: recipients, by: cluster, max: 1, per: 1h },
    { name: size, of: bytes, by: cluster, max: 1mb, per: 720h, algorithm: fixed-window }]`;
  const { node, link } = await startLinked({ limits, queue: QUICK_DEADLINE });
  const client = await greeted(node.smtpPort);
  await client.say('MAIL FROM:<ann@example.org>');
  expect(await client.say('RCPT TO:<bob@example.net>')).toMatch(/^250 /);
  link.cut();
  await untilReady(node, false);
  await client.say('DATA');
  expect(await client.say('Subject: refused\r\n\r\nhello\r\n.')).toMatch(/^451 /);
  expect(await client.say('MAIL FROM:<ann@example.org>')).toMatch(/^451 /);
  link.heal();
  await eventually('the quota is back', async () => (await redis.keys('*:to:all')).length === 0);
  expect(await redis.exists('helios:mail:{q}:state', 'elemta:ratelimit:size:all:count')).toBe(0);
});

it.each(['sliding-window', 'fixed-window', 'token-bucket'])(
  'continues a %s from its known usage, and charges the store afterwards',
  async (algorithm) => {
    const limits = `[{ name: quota, of: messages, by: user, max: 6, per: 720h, algorithm: ${algorithm} }]`;
    const { node, link } = await startLinked({ limits, queue: QUICK_DEADLINE });
    expect([await admitted(node, 6), await admitted(node, 2, 'bob')]).toEqual([6, 2]);
    link.cut();
    await untilReady(node, false);
    expect([await admitted(node, 3), await admitted(node, 3, 'bob')]).toEqual([0, 3]);
    link.heal();
    await untilReady(node, true);
    expect(await admitted(node, 6, 'bob')).toBe(1);
  },
);

it.each([
  ['with `share` keeps a known lockout after its window has passed', ', on_store_error: share', 1],
  ['with a lockout fails closed by default', '', 0],
])('a limit %s', async (_, policy, others) => {
  const limits = `[{ name: quota, of: messages, by: user, max: 1, per: 150ms, lockout: 1h${policy} }]`;
  const { node, link } = await startLinked({ limits, queue: QUICK_DEADLINE });
  expect(await Promise.all([admitted(node, 1), admitted(node, 1)])).toEqual([1, 0]);
  link.cut();
  await untilReady(node, false);
  expect([await admitted(node, 1), await admitted(node, 1, 'bob')]).toEqual([0, others]);
});

it.each([
  ['share', '2'],
  ['closed', '1'],
])('counts a check whose reply was lost as the %s policy decided it', async (policy, count) => {
  const limits = `[{ name: quota, of: messages, by: user, max: 6, per: 720h,
    algorithm: fixed-window, on_store_error: ${policy} }]`;
  const { node, link } = await startLinked({ limits, queue: QUICK_DEADLINE });
  await admitted(node, 1);
  link.cutsAtFault = true;
  link.arm(LIMIT_CHECK, 'lost reply');
  await node.service.limits.take(['messages'], { client: '192.0.2.1', user: 'ann' }, 1, {
    withinMs: 100,
  });
  await untilReady(node, false);
  expect(await redis.get('elemta:ratelimit:quota:ann:count')).toBe('2');
  link.heal();
  await untilReady(node, true);
  await admitted(node, 2, 'bob');
  expect(await redis.get('elemta:ratelimit:quota:ann:count')).toBe(count);
});

it('leaves an expired lease to its holder, who reconnects after another node', async () => {
  const scan = gate();
  const hop = await startHop({ data: scan.pass });
  const sections = { queue: '{ lease: 5s }', next_hop: '{ tls: none }' };
  const holder = await startLinked(sections, hop.port);
  await sendOne(holder.node.smtpPort);
  await until(() => scan.state.arrivals === 1);
  holder.link.cut();
  scan.state.isOpen = true;
  await untilLeaseExpires();
  const other = await startLinked(sections, hop.port, 'other');
  await until(() => other.link.calls.some((call) => call.startsWith('bzpopmin')));
  holder.link.heal();
  await untilQueueIsEmpty();
  expect(scan.state.arrivals).toBe(1);
  expect(await redis.hget('helios:mail:{q}:counts', 'expired')).toBeNull();
});

it('does not send the final dot of a message that was held while the node was frozen', async () => {
  const rcpt = gate();
  const hop = await startHop({ rcpt: rcpt.pass });
  const file = join(store.dataDir, '../frozen.yaml');
  writeFileSync(file, testYaml({ queue: '{ lease: 2s }', next_hop: '{ tls: none }' }));
  const child = spawnNode({ id: 'frozen', storeUrl: urlOf(store), nextHopPort: hop.port }, file);
  onTestFinished(() => endProcess(child, 'SIGKILL'));
  const ports = await registeredPorts('frozen', store);
  const id = queueIdOf(await sendOne(ports.smtp_port));
  await until(() => rcpt.state.arrivals === 1);
  child.kill('SIGSTOP');
  const { admin } = new JobQueue(new RedisJobStore(redis), 'q', { prefix: 'helios:mail:' });
  await eventually('the message is held', async () => (await admin.hold([id]))[0]!);
  rcpt.state.isOpen = true;
  child.kill('SIGCONT');
  await eventually('the attempt is over', async () => {
    return (await httpJson(ports.http_port, '/queue')).delivering_here === 0;
  });
  expect(hop.received).toEqual([]);
});

it.each([
  ['reads the history', /^xrange.*history/],
  ['appends the event', /^eval.*MARKER_TTL.*"delivered"/s],
])('records the delivery of a deleted message if the store fails as it %s', async (_, call) => {
  const scan = gate();
  const hop = await startHop({ data: scan.pass });
  const { node, link } = await startLinked({ queue: QUICK_DEADLINE }, hop.port);
  const id = queueIdOf(await sendOne(node.smtpPort));
  await until(() => scan.state.arrivals === 1);
  const control = new QueueControl(new RedisJobStore(redis), 'helios:mail:', systemClock);
  expect(await control.erase([id])).toEqual([true]);
  link.cutsAtFault = true;
  link.arm(call, 'lost request');
  scan.state.isOpen = true;
  await until(() => link.hit !== null);
  await untilReady(node, false);
  link.heal();
  await eventually('the attempt is over', async () => {
    return (await httpJson(node.httpPort, '/queue')).delivering_here === 0;
  });
  const events = await redis.xrange('helios:mail:{q}:history', '-', '+');
  const types = events.map(([, [, event]]) => JSON.parse(event!).type);
  expect(types).toEqual(['accepted', 'deleted', 'delivered']);
});

it('records a partial delivery without storing its body first', async () => {
  const hop = await startHop({
    rcpt: (to) => (to.startsWith('later') ? refuse(450, 'later') : undefined),
  });
  const { node, link } = await startLinked({}, hop.port);
  const to = ['ann@example.net', 'later@example.net'];
  await sendOne(node.smtpPort, { to, body: largeMessage(5_000) });
  await eventually(
    'the rest is deferred',
    async () => (await redis.zcard('helios:mail:{q}:delayed')) === 1,
  );
  expect(hop.received).toHaveLength(1);
  expect(link.calls.filter((call) => call.includes('{bodies}:job'))).toEqual([]);
});

it('keeps a job on hold when its former worker reports a failure', async () => {
  const queue = new JobQueue(new RedisJobStore(redis), 'late');
  const id = await queue.enqueue({ payload: 1, attempts: 5 });
  const [job] = await queue.lease({ leaseMs: 1 });
  // Leasing a more urgent job reclaims the expired lease.
  await eventually('the lease is reclaimed', async () => {
    await queue.enqueue({ payload: 2, priority: 9 });
    await queue.lease();
    return (await queue.admin.get(id))?.tries === 1;
  });
  expect(await queue.admin.hold([id])).toEqual([true]);
  expect(await queue.nack(job!, { reason: 'late', delayMs: 0 })).toBe('retry');
  expect(await queue.lease()).toEqual([]);
});

it('prunes lost sessions from their index without a listing', async () => {
  await redis.zadd('helios:mail:sessions', 1, 'lost');
  await startLinked({ sessions: '{ ttl: 1s }' });
  await eventually(
    'the index is empty',
    async () => (await redis.zcard('helios:mail:sessions')) === 0,
  );
});
