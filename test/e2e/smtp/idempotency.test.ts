// Idempotency keys in the header of submitted mail, through two nodes.

import type { Redis } from 'ioredis';
import { createTransport } from 'nodemailer';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually } from '../../harness/waiting.js';
import { type MessageOptions, queueIdOf, sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startStore, storeClient, urlOf } from './store.js';

const QUEUE = 'helios:mail:{q}:';
const USERS = JSON.stringify([authUser('shop', 'secret'), authUser('news', 'secret')]);
const SMTP = `host: 127.0.0.1, hostname: mx.test, max_recipients: 1000`;

let store: Daemon;
let redis: Redis;
let sink: Sink;

beforeAll(async () => {
  store = await startStore();
  redis = storeClient(store);
  sink = await startSink();
});
afterAll(async () => {
  redis.disconnect();
  await sink.close();
  await removeStore(store);
});
beforeEach(async () => {
  sink.received.length = 0;
  await emptyStore(store);
});

async function start(id: string, sections: Record<string, string> = {}): Promise<SmtpNode> {
  const smtp = `{ ${SMTP}, auth: { allow_without_tls: true, senders: any, users: ${USERS} } }`;
  const yaml = testYaml({ smtp, ...sections });
  const node = await startNode({ id, storeUrl: urlOf(store), nextHopPort: sink.port, yaml });
  onTestFinished(() => node.stop());
  return node;
}

function send(
  { smtpPort }: SmtpNode,
  key: string,
  { user = 'shop', body = 'Hello\r\n', ...rest }: MessageOptions & { user?: string } = {},
): Promise<string> {
  const message = `Subject: Order\r\nX-Helios-Idempotency-Key: ${key}\r\n\r\n${body}`;
  return sendOne(smtpPort, { ...rest, login: [user, 'secret'], body: message });
}

async function enqueuedJobs(): Promise<number> {
  return Number(await redis.hget(`${QUEUE}counts`, 'enqueued'));
}

async function acceptedEvents(): Promise<number> {
  const entries = await redis.xrange(`${QUEUE}history`, '-', '+');
  return entries.filter(([, fields]) => fields.join().includes('accepted')).length;
}

it.each(['X-Helios-Idempotency-Key', 'Resend-Idempotency-Key'])(
  'answers a retry with %s that nodemailer composes again, after delivery',
  async (field) => {
    const nodes = [await start('n1'), await start('n2')];
    const sendVia = async ({ smtpPort: port }: SmtpNode): Promise<string> => {
      const auth = { user: 'shop', pass: 'secret' };
      const { response } = await createTransport({ host: '127.0.0.1', port, auth }).sendMail({
        from: 'shop@example.org',
        to: 'ann@example.net',
        text: 'Thank you',
        html: '<p>Thank you</p>',
        attachments: [{ filename: 'bill.pdf', content: Buffer.alloc(500) }],
        headers: { [field]: `order ${'7'.repeat(250)}` },
      });
      return response;
    };
    const first = await sendVia(nodes[0]!);
    await sink.until(() => sink.received.length === 1);
    expect(sink.received[0]!.text).not.toMatch(/Idempotency|7777/i);
    expect(await sendVia(nodes[1]!)).toBe(first);
    expect([await enqueuedJobs(), await acceptedEvents()]).toEqual([1, 1]);
    const [record] = await redis.keys(`${QUEUE}once:*:*`);
    expect(await redis.ttl(record!)).toBeGreaterThan(86_000);
  },
);

it.each([
  ['a small message', 1, 1, 1],
  ['a body in parts', 30_000, 1, 1],
  ['a message that is split into jobs with a shared body', 3_000, 250, 3],
])('queues %s once for concurrent repeats, and keeps no other body', async (_, lines, to, jobs) => {
  const nodes = [await start('n1'), await start('n2')];
  const message = {
    body: 'Hello, Ann\r\n'.repeat(lines),
    to: Array.from({ length: to }, (_, at) => `user${at}@example.net`),
  };
  const replies = await Promise.all([...nodes, ...nodes].map((node) => send(node, 'k', message)));
  expect(replies).toEqual(Array(4).fill(`250 2.0.0 Ok: queued as ${queueIdOf(replies[0]!)}\r\n`));
  expect([await enqueuedJobs(), await acceptedEvents()]).toEqual([jobs, to]);
  await sink.until(() => sink.received.flatMap((one) => one.to).length === to);
  expect(sink.received.every(({ text }) => text.endsWith(message.body))).toBe(true);
  await eventually('no body is left', async () => (await redis.keys('*}:job:*')).length === 0);
});

it('refuses other content and added recipients, and keeps logins apart', async () => {
  const node = await start('n1');
  const ann = 'ann@example.net';
  const bob = 'bob@example.net';
  const eve = 'eve@example.net';
  const first = await send(node, 'k', { to: [ann, bob] });
  const conflict = new RegExp(`^554 5.6.0 The idempotency key .* ${queueIdOf(first)}`);
  expect(await send(node, 'k', { to: [ann, bob], body: 'Bye\r\n' })).toMatch(conflict);
  expect(await send(node, 'k', { to: [ann, eve] })).toMatch(conflict);
  // A recipient that has bounced in the meantime is refused at RCPT.
  expect(await send(node, 'k', { to: [bob] })).toBe(first);
  expect(await send(node, 'k', { to: [eve], user: 'news' })).toMatch(/^250/);
  for (const key of ['', 'k'.repeat(257)])
    expect(await send(node, key)).toMatch(/^554 .* 1 to 256/);
  expect(await enqueuedJobs()).toBe(2);
});

it('charges a repeat to no quota, and accepts it when the byte quota is used up', async () => {
  const limits = [
    '{ name: daily, of: recipients, by: user, max: 2, per: 24h }',
    '{ name: volume, of: bytes, by: user, max: 1500, per: 24h }',
  ];
  const node = await start('n1', { limits: `[${limits}]` });
  const body = `${'x'.repeat(900)}\r\n`;
  const first = await send(node, 'k', { body });
  // The refund of a recipient follows the reply.
  const accepted = (key: string, text: string) =>
    eventually('the node accepts the message', async () => {
      const reply = await send(node, key, { body: text });
      return reply.startsWith('250') ? reply : null;
    });
  for (let repeat = 0; repeat < 3; repeat += 1) expect(await accepted('k', body)).toBe(first);
  expect(await accepted('other', 'Hello\r\n')).not.toBe(first);
});

it('bounds the keys of each login, and counts neither repeats nor expired keys', async () => {
  const node = await start('n1', { queue: '{ max_idempotency_keys: 2 }' });
  const first = await send(node, 'a');
  expect(await send(node, 'a')).toBe(first);
  expect(await send(node, 'b')).toMatch(/^250/);
  expect(await send(node, 'c')).toMatch(/^452 4.7.1 Limit of 2 idempotency keys/);
  expect(await send(node, 'a')).toBe(first);
  const counters = (await redis.keys(`${QUEUE}once:*`)).filter((key) => /once:[^:]+$/.test(key));
  expect(await send(node, 'c', { user: 'news' })).toMatch(/^250/);
  expect(await sendOne(node.smtpPort, { login: ['shop', 'secret'] })).toMatch(/^250/);

  const hour = Math.floor(Date.now() / 3_600_000);
  await redis.del(counters[0]!);
  await redis.hset(counters[0]!, hour - 25, 2, hour - 23, 1);
  expect(await send(node, 'c')).toMatch(/^250/);
  expect(await send(node, 'd')).toMatch(/^452/);
  expect(await redis.hlen(counters[0]!)).toBe(2);
});

it('ignores the field in incoming mail, whose senders would share their keys', async () => {
  const smtp = `{ ${SMTP}, mynetworks: [192.0.2.1], relay_domains: [example.net] }`;
  const node = await start('n1', { smtp });
  const body = 'X-Helios-Idempotency-Key: k\r\n\r\nHello\r\n';
  for (const _ of [1, 2]) expect(await sendOne(node.smtpPort, { body })).toMatch(/^250/);
  expect(await enqueuedJobs()).toBe(2);
});
