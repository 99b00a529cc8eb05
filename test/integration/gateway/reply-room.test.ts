// Large replies share one budget, which small ones and waiting workers do not use.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { GrpcClient } from '../../harness/grpc-client.js';
import { until } from '../../harness/waiting.js';
import { startGateway, type TestGateway } from './test-gateway.js';

const MB = 2 ** 20;
const LEASE = '/v1/queues/q/lease';

let gateway: TestGateway;
beforeEach(async () => {
  gateway = await startGateway({ grpcAddr: ':0' }, ['-memory-limit=64mb']);
});
afterEach(() => gateway.close());

async function enqueue(count: number, bytes: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await gateway.call('POST', '/v1/queues/q/enqueue', { payload: 'x'.repeat(bytes) });
  }
}

/** Requests a value that exceeds the kernel's buffers, and does not read it. */
async function stalledReader(): Promise<Socket> {
  gateway.group.machine.keyspace.database(0).set('large', 'x'.repeat(24 * MB));
  const socket = connect(Number(new URL(gateway.url).port), '127.0.0.1');
  socket.write('GET /api/v1/kv/large HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n');
  await once(socket, 'readable');
  return socket;
}

it('refuses large replies while the budget is taken, and leases no job for them', async () => {
  await enqueue(1, 10);
  await gateway.call('PUT', '/api/v1/kv/small', { value: 'x' });
  const reader = await stalledReader();
  const refused = [gateway.call('POST', LEASE, {}), gateway.call('GET', '/api/v1/kv/large')];
  expect((await gateway.call('GET', '/api/v1/kv/small')).status).toBe(200);
  expect((await Promise.all(refused)).map(({ status }) => status)).toEqual([503, 503]);
  const waiting = gateway.call('POST', LEASE, {});
  reader.destroy();
  expect((await waiting).body.jobs).toMatchObject([{ tries: 0 }]);
});

it('serves all workers of both APIs in turn, beside one that waits for jobs', async () => {
  const poll = { max_jobs: 1000, wait_ms: 60_000 };
  const idle = gateway.call('POST', '/v1/queues/idle/lease', poll);
  await until(() => gateway.server.clients.values().some(({ blocked }) => blocked));
  await enqueue(48, 250_000);
  const grpc = new GrpcClient([gateway.grpcPort!]);
  const lease = async (at: number): Promise<unknown> =>
    at % 2 === 0
      ? (await gateway.call('POST', LEASE, { max_jobs: 6 })).body.jobs
      : (await grpc.call('Lease', { queue_name: 'q', max_jobs: 6 })).jobs;
  const jobs = await Promise.all(Array.from({ length: 8 }, (_, at) => lease(at)));
  grpc.close();
  expect(jobs.flat().length).toBe(48);
  await gateway.call('POST', '/v1/queues/idle/enqueue', { payload: 1 });
  expect((await idle).body.jobs).toHaveLength(1);
});
