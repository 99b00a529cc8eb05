// RivetQ's queue guarantees, over HTTP on three nodes. test/README.md lists the other RivetQ tests.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, type HttpAnswer, http, httpPort } from '../../harness/http-api.js';
import { eventually } from '../../harness/waiting.js';

interface Job {
  readonly id: string;
  readonly payload: unknown;
  readonly tries: number;
  readonly lease_id: string;
}

let cluster: Cluster;
let nodes: [Daemon, Daemon, Daemon];
beforeAll(async () => {
  cluster = await Cluster.start(3, [FREE_HTTP_PORT]);
  await cluster.ready();
  nodes = cluster.daemons as typeof nodes;
});
afterAll(() => cluster.stop());

async function post(path: string, body: object = {}, at = nodes[0]): Promise<HttpAnswer['body']> {
  const answer = await http(at, 'POST', path, body);
  expect(answer).toMatchObject({ status: 200 });
  return answer.body;
}

async function enqueue(queue: string, job: object, at = nodes[0]): Promise<string> {
  return ((await post(`/v1/queues/${queue}/enqueue`, job, at)) as { job_id: string }).job_id;
}

async function lease(queue: string, options: object = {}, at = nodes[0]): Promise<readonly Job[]> {
  return ((await post(`/v1/queues/${queue}/lease`, options, at)) as { jobs: Job[] }).jobs;
}

function leaseOf({ id, lease_id }: Job): object {
  return { job_id: id, lease_id };
}

async function stats(queue: string, at = nodes[0]): Promise<HttpAnswer['body']> {
  return (await http(at, 'GET', `/v1/queues/${queue}/stats`)).body;
}

async function metric(line: string, at = nodes[0]): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${httpPort(at)}/metrics`)).text();
  const found = text.split('\n').find((each) => each.startsWith(`${line} `));
  return Number(found?.slice(line.length));
}

it('a job can be enqueued, leased and acknowledged on three different nodes', async () => {
  const payload = { to: 'user@example.com', subject: 'Hello' };
  const id = await enqueue('emails', { payload, priority: 7, delay_ms: 0, max_retries: 3 });
  expect(id).toMatch(/^[0-9a-f-]{36}$/);
  const jobs = await lease('emails', { max_jobs: 1, visibility_ms: 30_000 }, nodes[1]);
  const lease_id = expect.any(String);
  expect(jobs).toEqual([{ id, queue: 'emails', payload, priority: 7, tries: 0, lease_id }]);
  expect(await post('/v1/ack', leaseOf(jobs[0]!), nodes[2])).toEqual({ success: true });
  const again = await http(nodes[1], 'POST', '/v1/ack', leaseOf(jobs[0]!));
  expect(again).toEqual({
    status: 409,
    body: { error: expect.stringContaining('lease has expired') },
  });
  expect(await stats('emails')).toMatchObject({ ready: 0, inflight: 0, dlq: 0 });
  expect((await http(nodes[0], 'GET', '/v1/queues/')).body).toEqual({ queues: ['emails'] });
  const { body } = await http(nodes[0], 'GET', '/v1/queues/?stats=true');
  expect(body).toMatchObject({ queues: [{ name: 'emails', totals: { acked: 1 } }] });
});

it('jobs are leased by priority, then by age', async () => {
  for (const [payload, priority] of Object.entries([2, 9, 5, 9])) {
    await enqueue('order', { payload, priority });
  }
  const jobs = await lease('order', { max_jobs: 4 });
  expect(jobs.map(({ payload }) => payload)).toEqual(['1', '3', '2', '0']);
});

it('a delayed job blocks no other job, and wakes a long poll when due', async () => {
  await enqueue('delayed', { payload: 'later', priority: 9, delay_ms: 300 });
  await enqueue('delayed', { payload: 'now', priority: 1 });
  expect(await lease('delayed', { max_jobs: 2 })).toMatchObject([{ payload: 'now' }]);
  const later = await lease('delayed', { wait_ms: 20_000 }, nodes[1]);
  expect(later).toMatchObject([{ payload: 'later' }]);
});

it('a job is redelivered when its lease expires, unless the lease was extended', async () => {
  await enqueue('expiring', { payload: 1 });
  const [first] = await lease('expiring', { visibility_ms: 50 });
  const [second] = await lease('expiring', { wait_ms: 20_000, visibility_ms: 20_000 });
  expect(second).toMatchObject({ id: first!.id, tries: 1 });
  const lost = { status: 409 };
  expect(await http(nodes[1], 'POST', '/v1/ack', leaseOf(first!))).toMatchObject(lost);
  const longer = { visibility_ms: 60_000 };
  const late = { ...leaseOf(first!), ...longer };
  expect(await http(nodes[1], 'POST', '/v1/extend', late)).toMatchObject(lost);
  await post('/v1/extend', { ...leaseOf(second!), ...longer });
  await post('/v1/ack', leaseOf(second!));
});

it('a job that keeps failing is dead-lettered, and can be listed, retried and deleted', async () => {
  const id = await enqueue('failing', { payload: 1, max_retries: 2 });
  for (const reason of ['first', 'no such host']) {
    const [job] = await lease('failing', { wait_ms: 20_000 });
    await post('/v1/nack', { ...leaseOf(job!), reason, delay_ms: 0 });
  }
  expect(await stats('failing')).toMatchObject({ ready: 0, inflight: 0, dlq: 1 });
  const dead = await http(nodes[2], 'GET', '/v1/queues/failing/dlq');
  expect(dead.body).toMatchObject({ jobs: [{ id, place: 'dead', reason: 'no such host' }] });
  expect(await post('/v1/queues/failing/dlq/replay')).toEqual({ count: 1 });
  const [job] = await lease('failing');
  expect(job).toMatchObject({ id, tries: 0 });
  await post('/v1/nack', { ...leaseOf(job!), delay_ms: 0 });
  const [last] = await lease('failing', { wait_ms: 20_000 });
  await post('/v1/nack', leaseOf(last!));
  expect(await post('/v1/queues/failing/dlq/purge')).toEqual({ count: 1 });
  expect(await stats('failing')).toMatchObject({ ready: 0, inflight: 0, dlq: 0 });
});

it('jobs are deduplicated by idempotency key, even across nodes', async () => {
  const job = { payload: 1, idempotency_key: 'order-7' };
  const ids = await Promise.all(nodes.map((node) => enqueue('once', job, node)));
  expect(new Set(ids).size).toBe(1);
  expect(await stats('once')).toMatchObject({ ready: 1 });
});

it('beyond the rate limit jobs are refused with 429 and counted', async () => {
  const at = '/v1/queues/limited/rate_limit';
  const unlimited = { capacity: 0, refill_rate: 0, exists: false };
  expect((await http(nodes[0], 'GET', at)).body).toEqual(unlimited);
  expect(await post(at, { capacity: 100, refill_rate: 0.001 })).toEqual({ success: true });
  const burst = Array.from({ length: 150 }, (_, i) =>
    http(nodes[i % 3]!, 'POST', '/v1/queues/limited/enqueue', { payload: i }),
  );
  const statuses = (await Promise.all(burst)).map(({ status }) => status);
  expect(statuses.filter((status) => status === 200)).toHaveLength(100);
  expect(statuses.filter((status) => status === 429)).toHaveLength(50);
  const refused = 'rivetq_rate_limit_rejections_total{queue="limited"}';
  await eventually('all nodes count them', async () => (await metric(refused, nodes[2])) === 50);
});

it('a batch takes one request and returns a result per job', async () => {
  const jobs = Array.from({ length: 300 }, (_, payload) => ({ payload }));
  const { jobs: added } = (await post('/v1/queues/batch/enqueue_batch', { jobs })) as {
    jobs: readonly { job_id: string }[];
  };
  expect(new Set(added.map(({ job_id }) => job_id)).size).toBe(300);
  const leased = await lease('batch', { max_jobs: 300 });
  const leases = [...leased.map(leaseOf), leaseOf(leased[0]!)];
  const { results } = (await post('/v1/ack_batch', { leases })) as { results: boolean[] };
  expect(results.filter(Boolean)).toHaveLength(300);
});

it('a job can be inspected and cancelled, and a queue paused', async () => {
  const id = await enqueue('looked-at', { payload: 'x', headers: { trace: '1' } });
  const at = `/v1/queues/looked-at/jobs/${id}`;
  expect((await http(nodes[1], 'GET', at)).body).toMatchObject({
    id,
    payload: 'x',
    max_retries: 3,
  });
  await post('/v1/queues/looked-at/pause');
  expect(await lease('looked-at')).toEqual([]);
  await post('/v1/queues/looked-at/resume');
  expect(await http(nodes[2], 'DELETE', at)).toMatchObject({ status: 200 });
  expect(await http(nodes[2], 'GET', at)).toMatchObject({ status: 404 });
});

it('RivetQ metrics report three nodes and one leader', async () => {
  const metricPerNode = (name: string): Promise<number[]> =>
    Promise.all(nodes.map((node) => metric(name, node)));
  expect(await metricPerNode('rivetq_cluster_nodes')).toEqual([3, 3, 3]);
  expect((await metricPerNode('rivetq_cluster_is_leader')).sort()).toEqual([0, 0, 1]);
  const before = await metric('rivetq_raft_committed_index');
  await enqueue('grows', { payload: 1 });
  expect(await metric('rivetq_raft_committed_index')).toBeGreaterThan(before);
});

it('no acknowledged job is lost or comes back when the leader or all nodes are killed', async () => {
  const leader = await cluster.leader();
  const [other] = cluster.others(leader);
  const jobs = Array.from({ length: 1000 }, (_, payload) => ({ payload }));
  await post('/v1/queues/kept/enqueue_batch', { jobs });
  await leader.kill();
  await enqueue('kept', { payload: 1000 }, other);
  const half = await lease('kept', { max_jobs: 501 }, other);
  await post('/v1/ack_batch', { leases: half.map(leaseOf) }, other);
  await cluster.killAll();
  await cluster.startAll();
  await cluster.ready();
  const rest = await lease('kept', { max_jobs: 1000 });
  const payloads = [...half, ...rest].map(({ payload }) => payload);
  expect(rest).toHaveLength(500);
  expect(new Set(payloads).size).toBe(1001);
  const limit = { capacity: 100, refill_rate: 0.001, exists: true };
  expect((await http(nodes[1], 'GET', '/v1/queues/limited/rate_limit')).body).toEqual(limit);
});

it('a node rejects jobs without a quorum, and accepts them once it is restored', async () => {
  const [alone, ...others] = nodes;
  await Promise.all(others.map((node) => node.kill()));
  const job = { payload: 1 };
  const refused = await http(alone, 'POST', '/v1/queues/minority/enqueue', job);
  expect(refused.status).toBeGreaterThanOrEqual(503);
  expect((await http(alone, 'GET', '/v1/cluster/info')).body).toMatchObject({ member_count: 3 });
  await cluster.startAll();
  await enqueue('minority', job);
});
