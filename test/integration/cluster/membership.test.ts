// A cluster of real processes is formed, extended, reduced and replaced member by member, from any
// node, without losing an acknowledged write. Harmful changes are refused with a reason.

import { afterEach, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { addPeer, raft, waitForVoters } from '../../harness/membership.js';
import { ask, RespClient, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { Load, verifyWrites } from './load.js';

const ALL_PEERS = [1, 2, 3];
const EXPECTED_ERRORS = /This node was removed from the cluster|E_LISTEN/;

let cluster: Cluster;
afterEach(() => cluster?.stop(EXPECTED_ERRORS));

describe('nodes without peers', () => {
  it('form a cluster by ADDPEER, keep their data, and shrink to one node again', async () => {
    cluster = await Cluster.prepare([[], [], []]);
    const [first, second, third] = cluster.daemons as [Daemon, Daemon, Daemon];
    await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
    expect(await ask(first.port, 'SET kept 1')).toBe('OK');
    expect(await addPeer(first, second)).toMatch(/^node-2 is a learner now/);
    await waitForVoters(first, 2);
    const thirdWithKey = `ADDPEER node-3 127.0.0.1:${third.raftPort} ${'0'.repeat(64)}`;
    expect(await raft(second, thirdWithKey)).toMatch(/^ERR the node at .* has another key/);
    expect(await addPeer(second, third)).toMatch(/^node-3 is a learner now/);
    await waitForVoters(first, 3);
    await cluster.leader();
    for (const port of cluster.ports) expect(await ask(port, 'GET kept')).toBe('1');
    const infos = await Promise.all(cluster.ports.map(raftInfo));
    expect(new Set(infos.map((info) => info.raft_cluster_id)).size).toBe(1);

    expect(await raft(third, 'TRANSFER node-3')).toMatch(/^(OK|ERR node-3 is the leader)/);
    await eventually('node-3 leads', async () => {
      return (await raftInfo(third.port)).raft_state === 'Leader';
    });
    // The follower rejects oversized requests itself, so the leader does not close the peer link.
    for (const words of [`ADDPEER ${'n'.repeat(1025)} 127.0.0.1:1`, `ADDPEER${' n'.repeat(9)}`]) {
      expect(await raft(second, words)).toMatch(
        /^ERR (an argument has more than|expected at most)/,
      );
    }
    expect(await raft(second, 'REMOVEPEER node-3')).toBe('OK');
    await eventually('node-3 knows that it was removed', async () =>
      (await ask(third.port, 'SET k v')).includes('was removed from the cluster'),
    );
    await eventually('node-2 is removed', async () =>
      /^OK|not a member/.test(await raft(first, 'REMOVEPEER node-2')),
    );
    await waitForVoters(first, 1);
    expect(await ask(first.port, 'SET alone 1')).toBe('OK');
    expect(await raft(first, 'REMOVEPEER node-1')).toMatch(/^ERR node-1 is the last voter/);

    expect(await addPeer(first, second)).toMatch(/^ERR node-2 was removed from this cluster/);
    expect(await raft(second, 'RESET node-1')).toMatch(/^ERR this node is node-2: connect to/);
    await eventually('node-2 knows that it was removed, and is reset', async () =>
      /^node-2 deletes its data/.test(await raft(second, 'RESET node-2')),
    );
    await eventually('node-2 is added again', async () =>
      (await addPeer(first, second)).startsWith('node-2 is a learner'),
    );
    await waitForVoters(first, 2);
    expect(await ask(second.port, 'GET alone')).toBe('1');
  });

  it('are not added when they have data, and the reply names the command that deletes it', async () => {
    cluster = await Cluster.prepare([[], []]);
    const [one, two] = cluster.daemons as [Daemon, Daemon];
    await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
    await cluster.ready();
    await eventually(
      'node-2 accepts a write',
      async () => (await ask(two.port, 'SET own 1')) === 'OK',
    );
    expect(await addPeer(one, two)).toMatch(/^ERR node-2 has data of its own.*RAFT\.RESET node-2/);
    expect(await ask(two.port, 'GET own')).toBe('1');
    expect(await raft(one, 'ADDPEER node-7 127.0.0.1:1')).toMatch(/^ERR nothing answers at/);
    expect(await raft(one, 'REMOVEPEER node-9')).toMatch(/^ERR node-9 is not a member/);
    expect(await raft(one, `ADDPEER node-9 127.0.0.1:${two.raftPort}`)).toMatch(
      /^ERR this node is node-2, not node-9/,
    );
  });
});

it('a node can be added if it has stored only the same password as the cluster', async () => {
  const password = ['-requirepass=pw'];
  cluster = await Cluster.prepare([[], []], password);
  const [one, two] = cluster.daemons as [Daemon, Daemon];
  await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
  const at = async ({ port }: Daemon, command: string): Promise<string> => {
    const client = await RespClient.connect('127.0.0.1', port, 30_000);
    try {
      await client.call(['AUTH', 'pw']);
      return String(await client.call(command.split(' ')));
    } finally {
      client.close();
    }
  };
  await eventually('it serves alone', async () => (await at(two, 'DBSIZE')) === '0');
  expect(await at(one, 'SET kept 1')).toBe('OK');
  // A snapshot without keys does not count as data.
  expect(await at(two, 'SAVE')).toBe('OK');
  expect(await at(one, `RAFT.ADDPEER node-2 127.0.0.1:${two.raftPort}`)).toContain('is a learner');
  await eventually('it has the data', async () => (await at(two, 'GET kept')) === '1');
});

it('a node that cannot serve clients exits before contacting its peers', async () => {
  cluster = await Cluster.prepare([[], [1, 2]]);
  const [one, two] = cluster.daemons as [Daemon, Daemon];
  await one.start();
  const taken = two.with(`-listen=127.0.0.1:${one.port}`);
  await expect(taken.start()).rejects.toThrow(/E_LISTEN.*another process uses this port/);
  expect(await raft(one, 'LISTPEERS')).not.toContain('node-2');
});

it('members waiting for a standalone node suggest the command that fixes it', async () => {
  cluster = await Cluster.prepare([[], [1, 2]]);
  const [one, two] = cluster.daemons as [Daemon, Daemon];
  await one.start();
  await eventually('a write', async () => (await ask(one.port, 'SET kept 1')) === 'OK');
  await two.start();
  await two.prints('No first election yet');
  const command = `RAFT.ADDPEER node-2 127.0.0.1:${two.raftPort} at node-1`;
  expect(two.output.split('No first election yet')[1]).toContain(command);
  expect(await addPeer(one, two)).toContain('is a learner now');
  await eventually('it has the data', async () => (await ask(two.port, 'GET kept')) === '1');
});

it('a node refuses SAVE until it has joined a cluster', async () => {
  cluster = await Cluster.prepare([ALL_PEERS, [], []]);
  const [daemon] = cluster.daemons as [Daemon];
  await daemon.start();
  expect(await ask(daemon.port, 'SAVE', 20_000)).toMatch(/^LOADING .*not executed/);
  await daemon.kill();
  await daemon.start();
  expect(await ask(daemon.port, 'PING')).toBe('PONG');
});

it('two nodes join the cluster of a peer they list, even if it lists no peers', async () => {
  cluster = await Cluster.prepare([[], ALL_PEERS, ALL_PEERS]);
  const [one, two, three] = cluster.daemons as [Daemon, Daemon, Daemon];
  await one.start();
  await eventually(
    'node-1 is a cluster of one',
    async () => (await raftInfo(one.port)).raft_state === 'Leader',
  );
  await Promise.all([two.start(), three.start()]);
  await eventually('each node sees three voters of one cluster', async () => {
    const infos = await Promise.all(cluster.ports.map(raftInfo));
    const ids = new Set(infos.map((info) => info.raft_cluster_id));
    return infos.every((info) => info.raft_voters === '3') && ids.size === 1;
  });
  await cluster.leader();
  expect(await ask(one.port, 'SET k v')).toBe('OK');
  expect(await ask(three.port, 'GET k')).toBe('v');
});

it('a new node replaces the leader under load, and no acknowledged write is lost', async () => {
  cluster = await Cluster.prepare([ALL_PEERS, ALL_PEERS, ALL_PEERS, []]);
  const fourth = cluster.daemons[3]!;
  await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
  await waitForVoters(cluster.daemons[0]!, 3);
  const members = cluster.daemons.slice(0, 3);
  const old = await eventually('a leader', async () => {
    const infos = await Promise.all(members.map(({ port }) => raftInfo(port)));
    return members.find((_, i) => infos[i]!.raft_state === 'Leader') ?? null;
  });
  const [at, other] = members.filter((daemon) => daemon !== old) as [Daemon, Daemon];
  const load = new Load([at.port, other.port], 2);
  await eventually('50 writes', () => load.acknowledged > 50);
  expect(await addPeer(at, fourth)).toMatch(/^node-4 is a learner now/);
  await waitForVoters(at, 4);
  await eventually('the leader is removed', async () =>
    /^OK|not a member/.test(await raft(at, `REMOVEPEER ${old.id}`)),
  );
  await waitForVoters(at, 3);
  await old.end('SIGTERM');
  const before = load.acknowledged;
  await eventually('50 more writes', () => load.acknowledged > before + 50);
  const tally = await load.stop();
  expect(await verifyWrites(fourth.port, tally)).toEqual({ lost: [], doubled: [] });
  expect(new Set(await cluster.digests()).size).toBe(1);
});
