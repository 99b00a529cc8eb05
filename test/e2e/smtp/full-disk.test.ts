// Mail nodes whose store runs out of disk space, on one member or on all.

import type { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { storeClient } from './store.js';

const MB = 2 ** 20;
const FREE_MIN = 8 * MB;
const NO_STORAGE = /^452 4\.3\.1 /;
const RECEIVE_ONLY = '{ concurrency: 0, max_size: 0 }';
const DELIVER = '{ lease: 10s }';

let cluster: Cluster;
let leader: Daemon;
let redis: Redis;
let sink: Sink;
const nodes: SmtpNode[] = [];

beforeAll(async () => {
  const flags = ['-disk-reserve=0', `-disk-free-min=${FREE_MIN}`, '-log-history-size=0'];
  cluster = await Cluster.start(3, flags, { command: FAULT_DAEMON });
});

afterAll(() => cluster.stop());

beforeEach(async () => {
  for (const daemon of cluster.daemons) {
    await inject(daemon, 'room');
    await inject(daemon, `free ${2 ** 40}`);
  }
  leader = await cluster.leader();
  redis = storeClient(leader);
  await eventually('an empty store', () => redis.flushall());
  await cluster.digests();
  for (const { port } of cluster.daemons) {
    await eventually('a snapshot', async () => (await ask(port, 'SAVE')) === 'OK');
  }
  sink = await startSink({
    rcpt: (to) => (to.startsWith('unknown') ? refuse(550, '5.1.1 No such user') : undefined),
  });
});

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  await sink.close();
  redis.disconnect();
});

async function inject(daemon: Daemon, fault: string): Promise<void> {
  await eventually(fault, () => injectFault(daemon, fault));
}

async function startWith(queue: string, members: readonly Daemon[]): Promise<SmtpNode> {
  const node = await startNode({
    id: `smtp-${nodes.length + 1}`,
    storeUrl: `valkey://${members.map(({ port }) => `127.0.0.1:${port}`).join(',')}`,
    nextHopPort: sink.port,
    yaml: testYaml({ queue }),
  });
  nodes.push(node);
  return node;
}

async function accept(node: SmtpNode, to: string, bytes = 100): Promise<void> {
  const message = { body: largeMessage(bytes), to: [`${to}@example.net`] };
  await eventually(`mail to ${to} gets 250`, async () =>
    (await sendOne(node.smtpPort, message)).startsWith('250 '),
  );
}

async function expectRefusal(node: SmtpNode): Promise<void> {
  await eventually('the node notices the disk', async () => {
    await node.service.capacity.measure();
    return node.service.capacity.use.refusal.includes('disk');
  });
  expect(await sendOne(node.smtpPort)).toMatch(NO_STORAGE);
}

async function expectDelivered(...names: readonly string[]): Promise<void> {
  const has = (name: string): boolean =>
    sink.received.some(({ to }) => to.includes(`${name}@example.net`));
  await eventually('the mail is delivered', () => names.every(has));
}

test('with all disks full, new mail gets 452 until delivery has freed space', async () => {
  const node = await startWith(RECEIVE_ONLY, [leader]);
  await accept(node, 'unknown');
  await accept(node, 'small', 20_000);
  await accept(node, 'large', 4 * MB);
  await cluster.digests();
  for (const daemon of cluster.daemons) await inject(daemon, `free ${FREE_MIN - MB}`);
  await expectRefusal(node);
  await expect(node.service.queue.jobs.enqueue({ payload: 1 })).rejects.toThrow(/MISCONF/);
  await expect(redis.eval("return redis.call('DEL', 'a')", 0)).rejects.toThrow(/^MISCONF/);

  await startWith(DELIVER, [leader]);
  await expectDelivered('small', 'large');
  await eventually('the bounce is delivered', () => sink.received.some(({ from }) => from === ''));
  await accept(node, 'later');
  await expectDelivered('later');
});

test('a backlog stops growing only when no quorum would keep room for a snapshot', async () => {
  const node = await startWith(RECEIVE_ONLY, [leader]);
  const names = ['a', 'b', 'c'];
  for (const name of names) await accept(node, name, 5.5 * MB);
  await cluster.digests();
  const [full, low] = cluster.others(leader) as [Daemon, Daemon];
  await inject(full, `free ${FREE_MIN - MB}`);
  await eventually('one disk is full', async () =>
    (await ask(full.port, 'INFO')).includes('helios_disk_full:1'),
  );
  await accept(node, 'despite-one-disk');
  await inject(low, `free ${FREE_MIN + 18 * MB}`);
  await expectRefusal(node);
  await expect(node.service.queue.jobs.enqueue({ payload: 1 })).rejects.toThrow(/MISCONF/);
  await eventually('other keys are written', () => redis.set('other', 'key'));

  await startWith(DELIVER, [leader]);
  await expectDelivered(...names);
  await accept(node, 'later');
});

test('a mail node leaves a member that has no space at all', async () => {
  const member = cluster.others(leader)[0]!;
  const node = await startWith(DELIVER, [member, ...cluster.others(member)]);
  await inject(member, 'full');
  await eventually('a write', () => redis.set('other', 'key'));
  await member.prints('a write is waiting for disk space');
  await accept(node, 'elsewhere');
  await expectDelivered('elsewhere');
});
