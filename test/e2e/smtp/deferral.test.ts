// The first deferral moves an inline body out of its job. The message must survive a crash at each
// step of that move, and released mail nodes must still deliver it.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import type { Redis } from 'ioredis';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, queueIdOf, sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { endProcess, spawnNode, startNode, testYaml } from './node.js';
import { IS_CLUSTER, removeStore, startStore, storeClient, urlOf } from './store.js';

const NAMESPACE = 'helios:mail:';
const BODY = `${largeMessage(20_000)}8-bit \xe4\xff\r\n`;

let store: Daemon;
let redis: Redis;
let sink: Sink;
/** Accepts mail, but does not deliver it. */
let intake: SmtpNode;
let deferralsLeft: number;
let deferredTexts: string[];

/** The extra route splits a message to both domains into two jobs. */
function nodeOptions(id: string, queue: string) {
  const routes = `["other.test:localhost:${sink.port}"]`;
  const yaml = testYaml({ queue, next_hop: `{ tls: none, routes: ${routes} }` });
  return { id, storeUrl: urlOf(store), nextHopPort: sink.port, yaml };
}

beforeAll(async () => {
  store = await startStore();
  redis = storeClient(store);
});

afterAll(async () => {
  redis.disconnect();
  await removeStore(store);
});

beforeEach(async () => {
  await redis.flushall();
  deferralsLeft = Number.POSITIVE_INFINITY;
  deferredTexts = [];
  sink = await startSink({
    data({ text }) {
      if (deferralsLeft === 0) return;
      deferralsLeft -= 1;
      deferredTexts.push(text);
      refuse(451, '4.2.0 Try again later');
    },
  });
  intake = await startNode(nodeOptions('intake', '{ concurrency: 0 }'));
});

afterEach(async () => {
  await intake.stop();
  await sink.close();
});

const bodyParts = (): Promise<string[]> => redis.keys(`${NAMESPACE}{bodies}:job:*`);
const waitForBodyDeletion = (): Promise<unknown> =>
  eventually('the bodies are deleted', async () => (await bodyParts()).length === 0);
const control = (): QueueControl => new QueueControl(intake.service.store, NAMESPACE, systemClock);

async function submit(...to: string[]): Promise<string> {
  return queueIdOf(await sendOne(intake.smtpPort, { body: BODY, to }));
}

function spawnWorker(storeUrl: string, queue: string, checkout?: string) {
  const plan = { ...nodeOptions('spawned', queue), storeUrl };
  const file = join(dirname(store.dataDir), 'mail.yaml');
  writeFileSync(file, plan.yaml);
  const child = spawnNode(plan, file, checkout);
  onTestFinished(() => endProcess(child, 'SIGKILL'));
  return child;
}

/** Defers every ready job. Returns the bodies as read before the deferral. */
async function deferAll(): Promise<string[]> {
  const { queue } = intake.service;
  const bodies: string[] = [];
  for (const job of await queue.jobs.lease({ max: 10, waitMs: 10_000 })) {
    bodies.push((await queue.head(job)).toString('latin1'));
    const failures = { reason: '451 later', recipients: [], bounce: null };
    expect(await queue.retry(job, queue.message(job).facts, 0, failures)).toBe(true);
  }
  return bodies;
}

async function expireLeases(): Promise<void> {
  const leases = `${NAMESPACE}{q}:leased`;
  for (const lease of await redis.zrange(leases, '0', '-1')) await redis.zadd(leases, 0, lease);
}

/** Forwards to the store until a request contains `marker`, and drops that and all later ones. */
async function startProxyThatCutsAt(
  marker: string,
): Promise<{ url: string; isCut: () => boolean }> {
  let isCut = false;
  const server = createServer((client) => {
    const upstream = connect(store.port, '127.0.0.1');
    let tail = '';
    client.on('data', (chunk: Buffer) => {
      tail = tail.slice(-marker.length) + chunk.toString('latin1');
      isCut ||= tail.includes(marker);
      if (!isCut) upstream.write(chunk);
    });
    client.on('error', () => {}).on('close', () => upstream.destroy());
    upstream.on('error', () => {}).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return {
    url: `valkey://127.0.0.1:${(server.address() as AddressInfo).port}`,
    isCut: () => isCut,
  };
}

test.skipIf(IS_CLUSTER).each([
  ['before it writes the part', '{bodies}:job:', 0],
  ['before it makes the part permanent', '"parts":1,"bytes"', 1],
  ['before it updates the job', '"large":', 1],
  ['after it has updated the job', '"attempt":2', 1],
])('deferring a message loses no mail if the node is killed %s', async (_, marker, parts) => {
  await submit('bob@example.net');
  const { url, isCut } = await startProxyThatCutsAt(marker);
  const victim = spawnWorker(url, '{ lease: 5m, retry_schedule: "1ms,..." }');
  await eventually('the node reaches the step', isCut);
  await endProcess(victim, 'SIGKILL');
  expect(await bodyParts()).toHaveLength(parts);

  // The next node defers again before it delivers.
  await expireLeases();
  deferralsLeft = 1;
  const successor = await startNode(nodeOptions('successor', '{ retry_schedule: "1ms,..." }'));
  onTestFinished(() => successor.stop());
  await sink.until(() => sink.received.length > 0);
  expect(sink.received[0]!.text).toBe(deferredTexts[0]);
  await waitForBodyDeletion();
});

test('deferring a message a second time does not write its body to the store again', async () => {
  await submit('bob@example.net');
  const originals = await deferAll();
  const scripts = vi.spyOn(intake.service.store, 'script');
  const commands = vi.spyOn(intake.service.store, 'command');
  expect(await deferAll()).toEqual(originals);
  const words = [...scripts.mock.calls, ...commands.mock.calls].flat(2);
  expect(Math.max(...words.map((word) => String(word).length))).toBeLessThan(2_000);
});

test.skipIf(IS_CLUSTER)(
  'the body of a deferred message stays inside its job while the store is out of memory',
  async () => {
    await submit('bob@example.net');
    await redis.config('SET', 'maxmemory', '1');
    const originals = await deferAll().finally(() => redis.config('SET', 'maxmemory', '0'));
    expect(await bodyParts()).toEqual([]);
    expect(await deferAll()).toEqual(originals);
    expect(await bodyParts()).toHaveLength(1);
  },
);

test('deleting a deferred job frees its own body only', async () => {
  const id = await submit('bob@example.net', 'eve@other.test');
  await deferAll();
  await control().change('delete', [`${id}.2`]);
  expect(await bodyParts()).toEqual([`${NAMESPACE}{bodies}:job:${id}:0`]);
  expect((await control().show(id))?.header).toContain('Subject: large');
});

test('deleting a job frees the uncommitted copy of its body', async () => {
  const id = await submit('bob@example.net', 'eve@other.test');
  for (const job of [id, `${id}.2`]) await intake.service.queue.putPart(job, 0, Buffer.from(BODY));
  await control().erase([`${id}.2`]);
  expect(await bodyParts()).toEqual([`${NAMESPACE}{bodies}:job:${id}:0`]);
});

test.each([
  ['leaves no body if the job was deleted', (id: string) => control().erase([id]), 0],
  ["keeps the body for the job's next owner", expireLeases, 1],
])('a deferral after a lost lease %s', async (_, loseLease, parts) => {
  const id = await submit('bob@example.net');
  const { queue } = intake.service;
  const [job] = await queue.jobs.lease({ max: 1, waitMs: 10_000 });
  await loseLease(id);
  expect(await queue.jobs.lease({ max: 1, waitMs: parts * 10_000 })).toHaveLength(parts);
  const failures = { reason: '451 later', recipients: [], bounce: null };
  expect(await queue.retry(job!, queue.message(job!).facts, 0, failures)).toBe(false);
  expect(await bodyParts()).toHaveLength(parts);
});

test('the periodic check deletes a detached body once its job is gone', async () => {
  const id = await submit('bob@example.net', 'eve@other.test');
  await deferAll();
  const { queue } = intake.service;
  await queue.jobs.admin.remove([id]);
  await redis.zadd(`${NAMESPACE}{bodies}:delayed`, 0, id, 0, `${id}.2`);
  await queue.purge();
  expect(await bodyParts()).toEqual([`${NAMESPACE}{bodies}:job:${id}.2:0`]);
});
