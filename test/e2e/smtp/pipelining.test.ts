// Pipelined recipients share their store calls, and get the same replies as one at a time.

import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { refundUnits, takeUnits } from '../../../src/client/limits/scripts.js';
import { SuppressionStore } from '../../../src/mail/lists/suppression-store.js';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import {
  emptyStore,
  RATE_PREFIX,
  removeStore,
  startSingleStore,
  storeClient,
  urlOf,
} from './store.js';

const MAIL = 'MAIL FROM:<ann@example.org>';
const ENTRANCES = ['node', 'proxy'];
const RECIPIENT_LIMIT = '{ name: to, of: recipients, by: client, max: 120, per: 1h }';

let store: Daemon;
let redis: Redis;

beforeAll(async () => {
  store = await startSingleStore();
  redis = storeClient(store);
});
afterAll(async () => {
  redis.disconnect();
  await removeStore(store);
});
beforeEach(() => emptyStore(store));

async function start(sections: Record<string, string>): Promise<SmtpNode> {
  // The tests count the charges of recipients, so connections must have none.
  const limits = (sections.limits ?? '[]').replace('[', '[{ name: ip, max: unlimited }, ');
  const yaml = testYaml({ queue: '{ concurrency: 0, commit_timeout: 30s }', ...sections, limits });
  const node = await startNode({ id: 'n', storeUrl: urlOf(store), nextHopPort: 1, yaml });
  onTestFinished(() => node.stop());
  return node;
}

async function greet({ smtpPort }: { smtpPort: number }, from = '127.0.0.1'): Promise<SmtpClient> {
  const client = SmtpClient.open(smtpPort, '127.0.0.1', from);
  onTestFinished(() => client.end());
  await client.reply();
  await client.say('EHLO client.test');
  return client;
}

async function callsOf({ metrics }: SmtpNode, script: { name: string }): Promise<number> {
  const line = new RegExp(`^valkey_commands_total\\{.*command="${script.name}".* (\\d+)$`, 'm');
  return Number(line.exec(await metrics.registry.metrics())?.[1] ?? 0);
}

const rcpts = (count: number, domain = 'b.test'): string[] =>
  Array.from({ length: count }, (_, at) => `RCPT TO:<u${at}@${domain}>`);
const statusOf = (reply: string): string => reply.slice(0, '250 2.1.5'.length);
const charged = (client: string): Promise<number> => redis.zcard(`${RATE_PREFIX}to:${client}`);

/** The node itself, or a proxy in front of it. */
async function entranceOf(node: SmtpNode, via: string): Promise<{ smtpPort: number }> {
  if (via === 'node') return node;
  const proxy = await startProxy(store);
  onTestFinished(() => proxy.stop());
  await waitForNodes(proxy, 1);
  return proxy;
}

it.each(ENTRANCES)('the %s answers and charges as if commands came one at a time', async (via) => {
  const node = await start({
    smtp: '{ host: 127.0.0.1, drain_timeout: 0, max_recipients: 110 }',
    suppressions: '{ enabled: true }',
    limits: `[${RECIPIENT_LIMIT}]`,
  });
  await new SuppressionStore(node.service.store, 'helios:mail:', Date.now).add([
    { address: 'u3@b.test', source: 'manual', addedAt: 0, expiresAt: null, reason: '' },
  ]);
  const commands = [
    MAIL,
    ...rcpts(115),
    'RSET',
    'RCPT TO:<no-sender@b.test>',
    MAIL,
    'RCPT TO:<a@b.test> ORCPT=rfc822;a@b.test NOTIFY=FAILURE,DELAY',
    'RCPT TO:<b@b.test> NOTIFY=NEVER NOTIFY=NEVER',
    'RCPT TO:<c@b.test> NOTIFY=SOMETIMES',
    'RCPT TO:<\xff@b.test>',
    ...rcpts(12),
  ];
  const patient = await greet(node, '127.0.0.2');
  const expected: string[] = [];
  for (const command of commands) expected.push(statusOf(await patient.say(command)));
  const codes = new Set(expected.map((status) => status.slice(0, 3)));
  expect([...codes].sort()).toEqual(['250', '450', '452', '501', '503', '550']);

  const callsBefore = await callsOf(node, takeUnits);
  const replies = await (await greet(await entranceOf(node, via), '127.0.0.3')).pipeline(commands);
  expect(replies.map(statusOf)).toEqual(expected);
  expect([await charged('127.0.0.2'), await charged('127.0.0.3')]).toEqual([120, 120]);
  expect(callsBefore).toBeGreaterThan(120);
  expect((await callsOf(node, takeUnits)) - callsBefore).toBeLessThan(10);
  expect(await callsOf(node, refundUnits)).toBe(0);
});

it.each(ENTRANCES)('the %s joins the replies to pipelined recipients', async (via) => {
  const { smtpPort } = await entranceOf(await start({}), via);
  const socket = connect(smtpPort, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  await once(socket, 'data');
  socket.write('EHLO client.test\r\n');
  await once(socket, 'data');
  // The servers run in this process, and every write of a socket reaches one of these methods.
  const methods = Socket.prototype as Required<Socket>;
  const spies = [vi.spyOn(methods, '_write'), vi.spyOn(methods, '_writev')];
  onTestFinished(() => void vi.restoreAllMocks());
  let replies = '';
  socket.on('data', (chunk) => (replies += chunk));
  socket.write([MAIL, ...rcpts(90), 'DATA', ''].join('\r\n'));
  await eventually('DATA is answered', () => replies.includes('\n354 '));
  expect(replies.match(/^250 /gm)).toHaveLength(91);
  const writers = spies.flatMap(({ mock }) => mock.contexts as Socket[]);
  const writes = writers.filter(({ localPort }) => localPort === smtpPort).length;
  expect(writes).toBeGreaterThan(0);
  expect(writes).toBeLessThan(10);
});

it('neither charges nor greylists the recipients of a refused sender', async () => {
  const node = await start({
    smtp: '{ host: 127.0.0.1, drain_timeout: 0, mynetworks: [127.0.0.1], relay_domains: [b.test], greylist: 1h }',
    recipients: '{ verify: never }',
    limits: `[${RECIPIENT_LIMIT}, { name: mail, of: messages, by: client, max: 1, per: 1h }]`,
  });
  for (const address of ['127.0.0.1', '127.0.0.2']) {
    const client = await greet(node, address);
    const replies = await client.pipeline([MAIL, 'RSET', MAIL, ...rcpts(2)]);
    expect(replies.map((reply) => reply.slice(0, 3))).toEqual(['250', '250', '450', '503', '503']);
    expect(await charged(address)).toBe(0);
  }
  expect(await redis.keys('*grey:*')).toEqual([]);
  const replies = await (await greet(node, '127.0.0.3')).pipeline([MAIL, ...rcpts(2)]);
  expect(replies.slice(1)).toEqual(Array(2).fill(expect.stringContaining('is not known yet')));
  expect(await charged('127.0.0.3')).toBe(0);
});

it('refunds the recipients of a client that has left before their turn', async () => {
  const delay =
    '{ name: mail, of: messages, by: client, max: 1, per: 2s, algorithm: leaky-bucket }';
  const node = await start({ limits: `[${RECIPIENT_LIMIT}, ${delay}]` });
  const socket = connect(node.smtpPort, '127.0.0.1');
  await once(socket, 'data');
  socket.write(['EHLO client.test', MAIL, 'RSET', MAIL, ...rcpts(3), ''].join('\r\n'));
  await eventually('the second MAIL waits', async () => (await callsOf(node, takeUnits)) >= 2);
  socket.resetAndDestroy();
  await eventually('all are refunded', async () => (await callsOf(node, refundUnits)) === 3);
  expect(await charged('127.0.0.1')).toBe(0);
});

it('lets the recipients take turns at a leaky bucket', async () => {
  const node = await start({
    limits:
      '[{ name: to, of: recipients, by: client, max: 500, per: 1s, algorithm: leaky-bucket }]',
  });
  const replies = await (await greet(node)).pipeline([MAIL, ...rcpts(5)]);
  expect(replies.filter((reply) => !reply.startsWith('250'))).toEqual([]);
  expect(await callsOf(node, takeUnits)).toBe(5);
});
