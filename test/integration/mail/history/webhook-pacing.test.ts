// Webhook endpoints that are slow, ask for a pause, or reject events.

import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import { encodeEvent } from '../../../../src/mail/history/events.js';
import { historyKeys } from '../../../../src/mail/history/streams.js';
import { WebhookEndpoint } from '../../../../src/mail/history/webhook-endpoint.js';
import { RETRIES_MAX } from '../../../../src/mail/history/webhook-round.js';
import { WebhookSender } from '../../../../src/mail/history/webhook-sender.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { removeStore, startStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';
import { eventually } from '../../../harness/waiting.js';
import { WEBHOOK_KEY, WebhookReceiver } from '../../../harness/webhook-receiver.js';

const MINUTE_MS = 60_000;
const EVENT = { type: 'delivered', queueId: 'good', from: '', to: 'a@a.test' } as const;

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;
let receiver: WebhookReceiver;
let namespace = '';
let skippedMs = 0;
let rounds = 0;
const senders: WebhookSender[] = [];

const clock = {
  ...systemClock,
  now: () => Date.now() + skippedMs,
  monotonic: () => skippedMs,
  after(ms: number, run: () => void) {
    rounds += 1;
    return systemClock.after(Math.min(ms, 20), run);
  },
};
const parts = { clock, log: silentLogger, onRequest: () => {} };
const target = () => ({ url: receiver.url, key: WEBHOOK_KEY, events: [EVENT.type] });

beforeAll(async () => {
  server = await startStore();
  store = await connectStore(urlOf(server), { commandTimeoutMs: 30_000 });
});
afterAll(async () => {
  store.close();
  await removeStore(server);
});
beforeEach(async () => {
  receiver = await WebhookReceiver.start();
  namespace += 'n:';
  skippedMs = 0;
});
afterEach(async () => {
  await Promise.all(senders.splice(0).map((sender) => sender.stop()));
  receiver.close();
});

async function startSender(): Promise<WebhookSender> {
  const sender = new WebhookSender(target(), {
    ...parts,
    store,
    namespace,
    historyMaxBytes: 1e9,
    leaseMs: MINUTE_MS,
    random: () => 0.5,
  });
  senders.push(sender);
  sender.start();
  await eventually(
    'the webhook exists',
    async () => (await store.command('exists', historyKeys(namespace).state)) === 1,
  );
  return sender;
}

async function write(count: number, queueId = 'good'): Promise<void> {
  const args = [historyKeys(namespace).events, '*', 'event', encodeEvent({ ...EVENT, queueId })];
  await Promise.all(Array.from({ length: count }, () => store.command('xadd', ...args)));
}

async function passRounds(): Promise<void> {
  const last = rounds + 6;
  await eventually('several rounds pass', () => rounds >= last);
}

const arrived = (count: number) =>
  eventually(`${count} events arrive`, () => receiver.events.size === count, 50_000);

it.each([
  [0, [1, 2, 4, 8, 16, 32, 32]],
  [1_000, [1, 2, 4, 8, 8, 8, 8]],
  [6_000, [1, 1, 1, 1, 1, 1, 1]],
])('an endpoint with one worker and %d ms per event gets batches of %j', async (ms, expected) => {
  const endpoint = new WebhookEndpoint('hook', target(), parts);
  receiver.statusOf = () => {
    skippedMs += ms;
    return 200;
  };
  const send = () =>
    endpoint.send(Array(endpoint.concurrency).fill({ ...EVENT, id: '1-0', at: 1 }));
  for (const size of expected) expect(await send()).toHaveLength(size);
  receiver.statusOf = () => 503;
  await send();
  expect(endpoint.concurrency).toBe(1);
});

it('a 2xx response succeeds although its body never arrives', async () => {
  receiver.headers = { 'content-length': '1000000' };
  const endpoint = new WebhookEndpoint('hook', target(), parts);
  expect(await endpoint.send([{ ...EVENT, id: '1-0', at: 1 }])).toMatchObject([{ is: 'sent' }]);
});

it.each([
  ['seconds', () => '240'],
  ['a date', () => new Date(Date.now() + 4 * MINUTE_MS).toUTCString()],
])('all nodes obey Retry-After with %s', async (_, value) => {
  receiver.statusOf = () => (receiver.requests.length === 1 ? 429 : 200);
  receiver.headers = { 'retry-after': value() };
  const sender = await startSender();
  await startSender();
  await write(3);
  await eventually('the pause is stored', async () =>
    String(await store.command('hvals', historyKeys(namespace).state)).includes('pause'),
  );
  skippedMs = 2 * MINUTE_MS;
  await eventually('the lag is reported', () => /has waited/.test(sender.problem));
  await passRounds();
  expect(receiver.requests).toHaveLength(1);
  skippedMs = 4 * MINUTE_MS;
  await arrived(3);
  await eventually('the problem clears', () => sender.problem === '');
});

it('410 pauses an endpoint until a reload, and keeps its backlog', async () => {
  receiver.statusOf = () => (receiver.requests.length === 1 ? 410 : 200);
  const sender = await startSender();
  await write(3);
  await eventually('the pause is reported', () => /410 Gone/.test(sender.problem));
  skippedMs = 2 * MINUTE_MS;
  await passRounds();
  expect(receiver.requests).toHaveLength(1);
  await startSender();
  await arrived(3);
});

it('drops rejected events from a full retry list, so that newer events arrive once', async () => {
  receiver.statusOf = ({ queueId }) => (queueId === 'bad' ? 400 : 200);
  const sender = await startSender();
  await write(RETRIES_MAX + 10, 'bad');
  await write(5);
  await write(40, 'bad');
  await arrived(5);
  await eventually('the loss is reported', () => /has dropped events/.test(sender.problem));
  expect((await sender.status()).dropped).toBe(128);
  expect(receiver.requests.filter(({ id }) => id.startsWith('good'))).toHaveLength(5);
});

it('drops nothing while an endpoint rejects everything, or when it recovers', async () => {
  receiver.statusOf = () => 401;
  const sender = await startSender();
  await write(RETRIES_MAX + 50);
  await eventually(
    'the retry list is full',
    () => /has failed for 512/.test(sender.problem),
    50_000,
  );
  await passRounds();
  receiver.statusOf = () => 200;
  skippedMs = 2 * MINUTE_MS;
  await arrived(RETRIES_MAX + 50);
  expect((await sender.status()).dropped).toBe(0);
});
