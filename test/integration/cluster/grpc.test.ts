// gRPC clients against a cluster of three nodes that has a password.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { GrpcClient, type GrpcResponse, PROTO_FOLDER, SERVICE } from '../../harness/grpc-client.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { hasPrograms, run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';

const LOGIN = `Basic ${Buffer.from('default:secret').toString('base64')}`;

type Call = (method: string, message: object, authorization: string) => Promise<GrpcResponse>;

let cluster: Cluster;

beforeAll(async () => {
  const peers = [1, 2, 3];
  const flags = [FREE_HTTP_PORT, '-grpc-addr=:0', '-requirepass=secret'];
  cluster = await Cluster.prepare([peers, peers, peers], flags);
});
afterAll(() => cluster.stop());

function grpcPort({ output }: Daemon): number {
  return Number([...output.matchAll(/gRPC API \[address 127\.0\.0\.1:(\d+)\]/g)].at(-1)![1]);
}

/** Starts the nodes that are down, and returns all nodes with the leader first. */
async function leaderFirst(): Promise<Daemon[]> {
  const { daemons } = cluster;
  await Promise.all(daemons.map((daemon) => daemon.start()));
  const get = (daemon: Daemon, path: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${httpPort(daemon)}${path}`, { headers: { authorization: LOGIN } });
  for (const daemon of daemons) {
    await eventually('the node is ready', async () => (await get(daemon, '/v1/queues/')).ok);
  }
  const leader = await eventually('a node leads', async () => {
    const info = (await (await get(daemons[0]!, '/v1/cluster/info')).json()) as { leader: string };
    return daemons.find(({ raftPort }) => info.leader.endsWith(`:${raftPort}`)) ?? null;
  });
  return [leader, ...daemons.filter((daemon) => daemon !== leader)];
}

async function workThroughFailover(call: Call, leader: Daemon, name: string): Promise<void> {
  const queue = { queue_name: name };
  const job = (key: string): object => ({ ...queue, payload: 'AP8=', idempotency_key: key });
  await expect(call('Enqueue', job('refused'), '')).rejects.toThrow(/unauthenticated/i);
  const first = await call('Enqueue', job('first'), LOGIN);
  const second = await call('Enqueue', job('second'), LOGIN);
  const before = await call('Lease', { ...queue, visibility_ms: 600_000 }, LOGIN);

  await leader.kill();
  const third = await eventually('a job is accepted', () => call('Enqueue', job('third'), LOGIN));
  const after = await call('Lease', { ...queue, max_jobs: 10 }, LOGIN);
  const jobs = [...before.jobs, ...after.jobs];
  expect(jobs.map(({ id }) => id)).toEqual([first.job_id, second.job_id, third.job_id]);
  for (const { id, lease_id } of jobs) {
    expect(await call('Ack', { job_id: id, lease_id }, LOGIN)).toEqual({ success: true });
  }
  expect(await call('Stats', queue, LOGIN)).toEqual({ ready: 0, inflight: 0, dlq: 0 });
}

it('a generated client needs credentials, and works through a leader failover', async () => {
  const daemons = await leaderFirst();
  const client = new GrpcClient(daemons.map(grpcPort));
  onTestFinished(() => client.close());
  await workThroughFailover((...args) => client.call(...args), daemons[0]!, 'generated');
});

it.skipIf(!hasPrograms('grpcurl'))(
  'grpcurl needs credentials, and works through a leader failover',
  async () => {
    const daemons = await leaderFirst();
    const call: Call = async (method, message, authorization) => {
      const flags = [
        '-plaintext',
        '-emit-defaults',
        `-import-path=${PROTO_FOLDER}`,
        '-proto=queue.proto',
      ];
      if (authorization !== '') flags.push(`-H=authorization: ${authorization}`);
      const address = `127.0.0.1:${grpcPort(daemons.find(({ running }) => running)!)}`;
      const args = [...flags, `-d=${JSON.stringify(message)}`, address, `${SERVICE}/${method}`];
      const { code, output } = await run('grpcurl', args);
      if (code !== 0) throw new Error(output);
      // grpcurl prints field names in camel case.
      return JSON.parse(output.replaceAll('Id":', '_id":')) as GrpcResponse;
    };
    await workThroughFailover(call, daemons[0]!, 'grpcurl');
  },
);
