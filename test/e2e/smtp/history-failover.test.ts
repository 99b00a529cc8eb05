// Every accepted recipient gets exactly one final event, and a webhook receives it, although mail
// nodes and the store's leader are killed and the endpoint is down meanwhile.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { decodeEvents, isFinal } from '../../../src/mail/history/events.js';
import type { MailEvent } from '../../../src/mail/history/history-types.js';
import { BEFORE_ALL, historyKeys, readAfter } from '../../../src/mail/history/streams.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { Cluster } from '../../harness/cluster.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { WebhookReceiver } from '../../harness/webhook-receiver.js';
import { queueIdOf, sendOne } from './client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './node.js';
import { Provider } from './provider.js';

const NAMESPACE = 'helios:mail:';
const RECIPIENTS = ['bob@example.net', 'gone@example.net'];
const WAIT_MS = 120_000;

it('records and sends one final outcome per recipient through kills and a failover', async () => {
  const cluster = await Cluster.start(3);
  onTestFinished(() => cluster.stop());
  const receiver = await WebhookReceiver.start();
  receiver.statusOf = () => 503;
  const hop = await Provider.start(async (verb, _, line) => {
    // Keeps deliveries in flight when a node is killed.
    if (verb === '.') await sleep(30);
    return line.includes('TO:<gone') ? '550 5.1.1 No such user' : undefined;
  });
  const file = join(cluster.directory, 'smtp.yaml');
  writeFileSync(
    file,
    testYaml({ history: receiver.yaml, queue: '{ lease: 2s, retry_schedule: "100ms,..." }' }),
  );
  const storeUrl = `valkey://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
  const ids = ['mx1', 'mx2', 'mx3'];
  const nodes = ids.map((id) => spawnNode({ id, storeUrl, nextHopPort: hop.port }, file));
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => endProcess(node, 'SIGKILL')));
    receiver.close();
    hop.close();
  });
  const ports = await Promise.all(ids.map((id) => registeredPorts(id, cluster.daemons[0]!)));

  const acknowledged: string[] = [];
  const submit = async ({ smtp_port: port }: { smtp_port: number }): Promise<void> => {
    const reply = await sendOne(port, { to: RECIPIENTS }).catch(() => '');
    if (reply.startsWith('250 '))
      acknowledged.push(...RECIPIENTS.map((to) => `${queueIdOf(reply)} ${to}`));
  };
  const faults = [
    () => endProcess(nodes[0]!, 'SIGKILL'),
    async () => (await cluster.leader()).kill(),
    () => endProcess(nodes[1]!, 'SIGKILL'),
  ];
  for (const [round, fault] of faults.entries()) {
    const alive = ports.slice(Math.min(round, 1));
    const burst = () => Promise.all([...alive, ...alive, ...alive].map(submit));
    const before = acknowledged.length;
    await eventually(
      'mail is accepted',
      () => burst().then(() => acknowledged.length > before),
      WAIT_MS,
    );
    await Promise.all([burst(), fault()]);
  }
  await eventually('the endpoint has failed', () => receiver.requests.length > 0, WAIT_MS);
  receiver.statusOf = () => 200;

  const store = await connectStore(storeUrl, { commandTimeoutMs: 30_000 });
  onTestFinished(() => store.close());
  const control = new QueueControl(store, NAMESPACE, systemClock);
  const events = await eventually(
    'the queue is empty',
    async () => {
      const read = () => readAfter(store, historyKeys(NAMESPACE).events, BEFORE_ALL, 100_000);
      const entries = await read();
      const { total } = await control.list({}, 1);
      return total === 0 && (await read()).length === entries.length && decodeEvents(entries);
    },
    WAIT_MS,
  );
  const recipientsOf = (some: MailEvent[]) =>
    some.map(({ queueId, to }) => `${queueId} ${to}`).sort();
  const accepted = recipientsOf(events.filter(({ type }) => type === 'accepted'));
  expect(accepted).toEqual(expect.arrayContaining(acknowledged));
  expect(recipientsOf(events.filter(({ type }) => isFinal(type)))).toEqual([...new Set(accepted)]);
  await eventually(
    'the endpoint has all events',
    () => receiver.events.size >= events.length,
    WAIT_MS,
  );
  expect(events.map(({ queueId, id }) => receiver.events.get(`${queueId}_${id}`))).toEqual(events);
}, 240_000);
