// An application retries every failed request with its key, while mail nodes and the store's leader
// are killed. Each message is queued exactly once.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { decodeEvents } from '../../../src/mail/history/events.js';
import { BEFORE_ALL, historyKeys, readAfter } from '../../../src/mail/history/streams.js';
import { queueIdOf } from '../../../src/mail/message/queue-uuid.js';
import { Cluster } from '../../harness/cluster.js';
import { freePort } from '../../harness/ports.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { startSink } from './next-hop.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './node.js';

const MESSAGES = 10_000;
const CLIENTS = 24;
/** Every other request is a batch of this size. */
const BATCH_SIZE = 19;
/** One message in so many is stored in parts. */
const LARGE_EVERY = 500;
const WAIT_MS = 300_000;

const addressOf = (number: number): string => `user${number}@example.net`;

function* allRequests(): Generator<number[]> {
  for (let first = 0; first < MESSAGES; first += 1 + BATCH_SIZE) {
    yield [first];
    yield Array.from({ length: BATCH_SIZE }, (_, at) => first + 1 + at);
  }
}

/** Resolves with the queue IDs, or with null after a failure that calls for a retry. */
async function post(port: number, numbers: readonly number[]): Promise<string[] | null> {
  const emails = numbers.map((number) => ({
    from: 'shop@example.org',
    to: addressOf(number),
    subject: 'Order',
    text: 'Thank you.\n'.repeat(number % LARGE_EVERY === 7 ? 20_000 : 20),
  }));
  const isBatch = numbers.length > 1;
  const reply = await fetch(`http://127.0.0.1:${port}/emails${isBatch ? '/batch' : ''}`, {
    method: 'POST',
    headers: { authorization: 'Bearer shop:secret', 'idempotency-key': `order-${numbers[0]}` },
    body: JSON.stringify(isBatch ? emails : emails[0]),
  })
    .then(async (response) => ({ status: response.status, text: await response.text() }))
    .catch(() => null);
  if (reply === null || reply.status === 503) return null;
  expect(reply.status, reply.text).toBe(200);
  const body = JSON.parse(reply.text) as { id: string; data?: { id: string }[] };
  return (body.data ?? [body]).map(({ id }) => id);
}

/** Three mail nodes, each of which can be killed and started again on its port. */
async function startNodes(cluster: Cluster, storeUrl: string, nextHopPort: number) {
  const file = join(cluster.directory, 'smtp.yaml');
  const users = JSON.stringify([authUser('shop', 'secret')]);
  const auth = `{ users: ${users}, allow_without_tls: true }`;
  const smtp = `{ host: 127.0.0.1, hostname: mx.test, auth: ${auth} }`;
  writeFileSync(file, testYaml({ smtp, queue: '{ lease: 5s, concurrency: 20 }' }));
  const ports = [await freePort(), await freePort(), await freePort()];
  const start = (at: number) =>
    spawnNode(
      { id: `mx${at}`, storeUrl, nextHopPort, flags: [`--smtp-api-port=${ports[at]}`] },
      file,
    );
  const nodes = ports.map((_, at) => start(at));
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => endProcess(node, 'SIGKILL')));
  });
  await Promise.all(ports.map((_, at) => registeredPorts(`mx${at}`, cluster.daemons[0]!)));
  const restart = async (at: number): Promise<void> => {
    await endProcess(nodes[at]!, 'SIGKILL');
    nodes[at] = start(at);
  };
  return { ports, restart };
}

it('queues each of 10,000 messages once through kills and failovers', async () => {
  const cluster = await Cluster.start(3);
  onTestFinished(() => cluster.stop());
  const sink = await startSink();
  onTestFinished(() => sink.close());
  const storeUrl = `valkey://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
  const { ports, restart } = await startNodes(cluster, storeUrl, sink.port);

  const acknowledged: string[] = [];
  const requests = allRequests();
  const sendAll = async (client: number): Promise<void> => {
    for (const numbers of requests) {
      let ids = await post(ports[client % ports.length]!, numbers);
      for (let next = client + 1; ids === null; next += 1) {
        await sleep(200);
        ids = await post(ports[next % ports.length]!, numbers);
      }
      acknowledged.push(...ids.map((id, at) => `${queueIdOf(id)} ${addressOf(numbers[at]!)}`));
    }
  };
  const killLeader = async (): Promise<void> => {
    const leader = await cluster.leader();
    await leader.kill();
    await leader.start();
  };
  const faults = [0, 1, 2].flatMap((at) => [() => restart(at), killLeader]);
  const injectFaults = async (): Promise<void> => {
    for (const [at, fault] of faults.entries()) {
      const due = (MESSAGES * (at + 1)) / (faults.length + 1);
      await eventually(`${due} messages are queued`, () => acknowledged.length >= due, WAIT_MS);
      await fault();
    }
  };
  await Promise.all([injectFaults(), ...Array.from({ length: CLIENTS }, (_, at) => sendAll(at))]);

  await eventually('all messages arrive', () => sink.counts().size >= MESSAGES, WAIT_MS);
  await cluster.ready();
  const store = await connectStore(storeUrl, { commandTimeoutMs: 30_000 });
  onTestFinished(() => store.close());
  await eventually('the store answers', () => store.command('ping').catch(() => null), WAIT_MS);
  const entries = await readAfter(store, historyKeys('helios:mail:').events, BEFORE_ALL, 100_000);
  const accepted = decodeEvents(entries).filter(({ type }) => type === 'accepted');
  expect(acknowledged).toHaveLength(MESSAGES);
  expect(accepted.map(({ queueId, to }) => `${queueId} ${to}`).sort()).toEqual(acknowledged.sort());
  expect(sink.counts().size).toBe(MESSAGES);
}, 900_000);
