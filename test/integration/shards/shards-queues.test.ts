// "Queue Distribution" from RivetQ's clustering guide, on two three-node shards. Any node accepts a
// job, the queue name selects the shard, and every member of that shard stores a copy.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

/** The guide's three queue names all hash to the same half of the slots. */
const QUEUES = ['emails', 'orders', 'webhooks', 'invoices'];

let groups: readonly [Cluster, Cluster];

beforeAll(async () => {
  const start = (): Promise<Cluster> => Cluster.start(3, [FREE_HTTP_PORT]);
  groups = await Promise.all([start(), start()]);
  await Promise.all(groups.map((group) => group.ready()));
  const first = groups[0].daemons[0]!;
  expect((await at(first, 'shards', 'add', `127.0.0.1:${groups[1].ports[0]}`)).code).toBe(0);
  expect((await at(first, 'shards', 'rebalance')).code).toBe(0);
});
afterAll(() => Promise.all(groups.map((group) => group.stop())));

it('queues are spread across shards, and survive a failover in each', async () => {
  const nodes = groups.flatMap(({ daemons }) => daemons);
  const owningShards = new Set<string>();
  for (const queue of QUEUES) {
    for (const node of nodes) {
      const added = await http(node, 'POST', `/v1/queues/${queue}/enqueue`, { payload: node.port });
      expect(added.status).toBe(200);
    }
    const { body } = await http(nodes[0]!, 'GET', `/v1/cluster/sharding?queue=${queue}`);
    expect(body).toMatchObject({ node_count: 6, replication: 3 });
    const sharding = body as { group: string; groups: { id: string; addresses: string[] }[] };
    const { addresses } = sharding.groups.find(({ id }) => id === sharding.group)!;
    const nodesWithQueue: string[] = [];
    for (const { port } of nodes) {
      if (String(await ask(port, `KEYS *{${queue}}*`)) !== '')
        nodesWithQueue.push(`127.0.0.1:${port}`);
    }
    expect(nodesWithQueue.sort()).toEqual(addresses.sort());
    owningShards.add(sharding.group);
  }
  expect(owningShards.size).toBe(2);

  await Promise.all(groups.map(async (group) => (await group.leader()).kill()));
  await Promise.all(groups.map((group) => group.leader()));
  const survivor = nodes.find(({ running }) => running)!;
  for (const queue of QUEUES) {
    let jobs: readonly { payload: number }[] = [];
    await eventually(`the jobs of ${queue}`, async () => {
      const leased = await http(survivor, 'POST', `/v1/queues/${queue}/lease`, { max_jobs: 10 });
      if (leased.status === 200) ({ jobs } = leased.body as { jobs: typeof jobs });
      return leased.status === 200;
    });
    expect(jobs.map(({ payload }) => payload)).toEqual(nodes.map(({ port }) => port));
  }
});

it("lists the leader of a queue's shard first and its dead node last", async () => {
  const asked = groups[0].daemons.find(({ running }) => running)!;
  for (const [at, queue] of ['emails', 'invoices'].entries()) {
    const shard = groups[at]!;
    const dead = shard.daemons.find(({ running }) => !running)!;
    const locate = async () =>
      (await http(asked, 'GET', `/v1/cluster/sharding?queue=${queue}`)).body;
    const leader = await shard.leader();
    await expect.poll(locate, { timeout: 30_000 }).toMatchObject({
      preferred: [leader.id, expect.any(String), dead.id],
      members: [
        { address: `127.0.0.1:${leader.port}`, leader: true },
        { alive: true },
        { alive: false },
      ],
    });
  }
});
