// The HTTP API of a cluster: shared logins and member liveness.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, followEvents, http } from '../../harness/http-api.js';
import { waitForVoters } from '../../harness/membership.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(3, [FREE_HTTP_PORT]);
  await cluster.ready();
});
afterAll(() => cluster.stop());

it('a token is valid on all nodes until logout, even if its issuer is down', async () => {
  const [first, second, third] = cluster.daemons;
  await ask(first!.port, 'ACL SETUSER ann on >secret ~* +@all');
  const login = await http(first!, 'POST', '/api/v1/auth/login', {
    username: 'ann',
    password: 'secret',
  });
  const { token } = login.body as { token: string };
  const nameAt = (daemon = first!): Promise<unknown> =>
    http(daemon, 'GET', '/api/v1/auth/me', undefined, token).then(({ body }) => body);
  for (const daemon of cluster.daemons) {
    expect(await nameAt(daemon)).toMatchObject({ username: 'ann', role: 'admin' });
  }

  await first!.kill();
  await cluster.leader();
  expect(await nameAt(second)).toMatchObject({ username: 'ann' });
  const stored = await http(second!, 'PUT', '/api/v1/kv/a', { value: 'b' }, token);
  expect(stored.status).toBe(200);
  expect(await http(third!, 'GET', '/api/v1/kv/a', undefined, token)).toMatchObject({
    body: { value: 'b' },
  });

  await http(second!, 'POST', '/api/v1/auth/logout', undefined, token);
  await eventually('the logout is known to the other node', async () => {
    const { status } = await http(third!, 'GET', '/api/v1/auth/me', undefined, token);
    return status === 401;
  });
});

it('all nodes report the same leader and the dead members', async () => {
  const [first, ...others] = cluster.daemons;
  interface Info {
    readonly leader: string;
    readonly member_count: number;
    readonly members: readonly { id: string; status: string; is_leader: boolean }[];
  }
  const info = async (daemon = first!): Promise<Info> =>
    (await http(daemon, 'GET', '/v1/cluster/info')).body as Info;
  await first!.kill();
  await eventually('the killed node is not alive', async () => {
    const { members } = await info(others[0]);
    return members.some(({ id, status }) => id === first!.id && status !== 'alive');
  });
  await first!.start();
  await cluster.leader();
  await eventually('all are alive', async () => {
    const infos = await Promise.all(cluster.daemons.map(info));
    return infos.every(({ members }) => members.every(({ status }) => status === 'alive'));
  });
  const infos = await Promise.all(cluster.daemons.map(info));
  expect(new Set(infos.map(({ leader }) => leader)).size).toBe(1);
  for (const { member_count, members } of infos) {
    expect(member_count).toBe(3);
    expect(members.filter(({ is_leader }) => is_leader)).toHaveLength(1);
  }
});

it("each node's overview includes the status of every member", async () => {
  interface Overview {
    readonly answered_by: string;
    readonly cluster: Readonly<Record<string, unknown>>;
    readonly members: readonly { id: string; lag: number; report: Record<string, unknown> }[];
  }
  const leader = await cluster.leader();
  await http(leader, 'PUT', '/api/v1/kv/overview', { value: 'x' });
  for (const daemon of cluster.daemons) {
    const { cluster: group, members } = await eventually('all members are healthy', async () => {
      const { body } = await http(daemon, 'GET', '/v1/overview');
      const overview = body as Overview;
      // The member that the previous test restarted may still be loading or measuring its lag.
      const isSettled = overview.members.every(({ lag, report }) => {
        return lag !== null && report?.problem === '';
      });
      return isSettled && overview.cluster.health === 'healthy' && overview;
    });
    expect(group).toMatchObject({ health: 'healthy', leader: leader.id, voters: 3, quorum: 2 });
    expect(members.map(({ id }) => id).sort()).toEqual(cluster.daemons.map(({ id }) => id).sort());
    for (const { id, lag, report } of members) {
      expect(lag).toBeGreaterThanOrEqual(0);
      expect(report).toMatchObject({
        state: id === leader.id ? 'Leader' : 'Follower',
        problem: '',
      });
    }
    const { report } = members.find(({ id }) => id === leader.id)!;
    const { queue, commit, apply } = report.latency_us as Record<string, { count: number }>;
    for (const stage of [queue, commit, apply]) expect(stage!.count).toBeGreaterThan(0);
  }
});

it('changes and elections appear in the events and audit log of every node', async () => {
  const before = await cluster.leader();
  const others = cluster.daemons.filter((daemon) => daemon !== before);
  const [first, second] = others;
  const leave = new AbortController();
  const events = await followEvents(first!, leave.signal);
  const moved = await http(second!, 'POST', '/admin/cluster/transfer', { id: first!.id });
  expect(moved).toEqual({ status: 200, body: { message: 'OK' } });
  await eventually('both events', () => {
    const leader = events.some(({ name, data }) => name === 'leader' && data.leader === first!.id);
    return leader && events.some(({ name, data }) => name === 'action' && data.node === second!.id);
  });
  leave.abort();
  const { body } = await http(before, 'GET', '/admin/audit?count=1');
  expect(body).toMatchObject({
    actions: [
      {
        node: second!.id,
        user: 'default',
        from: expect.stringContaining('127.0.0.1:'),
        action: `raft.transfer ${first!.id}`,
        result: 'OK',
      },
    ],
  });
});

it('nodes that join over HTTP become voters, and leave again', async () => {
  const trio = await Cluster.prepare([[], [], []], [FREE_HTTP_PORT]);
  try {
    const [first, second, third] = trio.daemons as [Daemon, Daemon, Daemon];
    await Promise.all(trio.daemons.map((daemon) => daemon.start()));
    await trio.ready();
    const join = { node_id: second.id, addr: '127.0.0.1:8081', raft_addr: `:${second.raftPort}` };
    const wrong = await http(first, 'POST', '/v1/cluster/join', { ...join, raft_addr: ':1' });
    expect(wrong.status).toBe(409);
    expect(wrong.body).toEqual({
      error: expect.stringContaining('nothing answers at 127.0.0.1:1'),
    });
    expect(await http(first, 'POST', '/v1/cluster/join', join)).toEqual({
      status: 200,
      body: { status: 'joined', node_id: second.id },
    });
    await waitForVoters(first, 2);
    const peer = { id: third.id, address: `127.0.0.1:${third.raftPort}` };
    const added = await http(second, 'POST', '/admin/cluster/peers', peer);
    expect(added).toMatchObject({ status: 201, body: { peer } });
    await waitForVoters(first, 3);
    await trio.leader();
    const { body } = await eventually('the node, which has started again, answers', () =>
      http(third, 'GET', '/admin/cluster/status'),
    );
    const leader = { id: first.id, is_leader: false };
    expect(body).toMatchObject({ node: { id: third.id, state: 'Follower' }, leader });
    const leave = { node_id: second.id };
    const left = await eventually('the node, which has started again, answers', () =>
      http(second, 'POST', '/v1/cluster/leave', leave),
    );
    expect(left).toEqual({ status: 200, body: { status: 'left', node_id: second.id } });
    await waitForVoters(first, 2);
  } finally {
    await trio.stop(/This node was removed from the cluster/);
  }
});
