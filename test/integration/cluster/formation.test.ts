// Cluster bootstrap requires all members to be empty. A single node with data can always grow into
// a cluster, regardless of its earlier configuration.

import { mkdirSync, rmSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { addPeer, raft, waitForVoters } from '../../harness/membership.js';
import { freePort } from '../../harness/ports.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
afterEach(() => cluster?.stop(/was removed from the cluster|E_FOREIGN_DATA/));

it("three members recover from the survivor's data after two lose their disks", async () => {
  cluster = await Cluster.start(3);
  const [survivor, ...lost] = cluster.daemons as [Daemon, Daemon, Daemon];
  for (let i = 0; i < 20; i++) await ask(survivor.port, `SET key:${i} ${i}`);
  await eventually('it has the last write', async () => {
    return (await ask(survivor.port, 'GET key:19')) === '19';
  });
  await cluster.killAll();
  for (const { dataDir } of lost) rmSync(dataDir, { recursive: true });
  // The member with the data is down. The empty members must not form a cluster without it.
  await Promise.all(lost.map((daemon) => daemon.start()));
  await lost[0]!.prints('No first election yet');
  expect(lost[0]!.output).toMatch(new RegExp(`missing "${survivor.id} `));
  await survivor.start();
  await Promise.all(lost.map((daemon) => daemon.prints('Another member has data')));
  for (const { port } of cluster.daemons) expect((await raftInfo(port)).raft_leader).toBe('');
  expect(await raft(survivor, `RECOVER ${survivor.id}`)).toContain('goes on alone');
  // The shared secret lets the wiped members rejoin.
  await waitForVoters(survivor, 3);
  expect(new Set(await cluster.digests()).size).toBe(1);
  expect(await ask(cluster.ports[2]!, 'GET key:19')).toBe('19');
});

it('the listed members form no second cluster beside a member that was added later', async () => {
  cluster = await Cluster.prepare(Array(4).fill([1, 2, 3]));
  const lost = cluster.daemons.slice(0, 3);
  const survivor = cluster.daemons[3]!;
  await cluster.startAll();
  await waitForVoters(survivor, 4);
  await eventually('a write', async () => (await ask(survivor.port, 'SET kept yes')) === 'OK');
  await Promise.all(lost.map((daemon) => daemon.kill()));
  for (const daemon of lost) {
    rmSync(daemon.dataDir, { recursive: true });
    await daemon.start();
    await daemon.prints('Another member has data');
  }
  for (const { port } of lost) expect((await raftInfo(port)).raft_leader).toBe('');
  expect(await raft(survivor, `RECOVER ${survivor.id}`)).toContain('goes on alone');
  await waitForVoters(survivor, 4);
  await cluster.ready();
  expect(await ask(lost[0]!.port, 'GET kept')).toBe('yes');
});

it('after a recovery, members with the old data accept no writes', async () => {
  cluster = await Cluster.start(3, [], { env: { HELIOS_CLUSTER_SECRET: '' } });
  const [survivor, ...lost] = cluster.daemons as [Daemon, Daemon, Daemon];
  await cluster.killAll();
  await survivor.start();
  expect(await raft(survivor, `RECOVER ${lost[0]!.id}`)).toContain(
    `this node is ${survivor.id}: connect to the node`,
  );
  expect(await raft(survivor, `RECOVER ${survivor.id}`)).toContain('goes on alone');
  expect(await raft(survivor, `RECOVER ${survivor.id}`)).toMatch(/^ERR/);
  await Promise.all(lost.map((daemon) => daemon.start()));
  for (const { port, id } of lost) {
    await eventually(`${id} refuses clients`, async () => {
      return (await ask(port, 'SET key old')).includes('removed from the cluster');
    });
    // The node was removed with this data. Readmitting it would resurrect discarded entries.
    expect(await raft(survivor, `READMIT ${id}`)).toContain(`RAFT.RESET ${id}`);
  }
  expect(await ask(survivor.port, 'SET key new')).toBe('OK');
  for (const daemon of lost) {
    expect(await raft(daemon, `RESET ${daemon.id}`)).toContain('deletes its data');
    await eventually('it is readmitted', async () => {
      return (await raft(survivor, `READMIT ${daemon.id}`)).includes('is a member again');
    });
  }
  await waitForVoters(survivor, 3);
  for (const { port } of lost) expect(await ask(port, 'GET key')).toBe('new');
});

describe('one node with data', () => {
  /** Runs a daemon with `flags` on the data directory of `first`, writes once, and stops it. */
  async function runWithEarlierFlags(first: Daemon, flags: readonly string[]): Promise<void> {
    const before = new Daemon(first, [`-data-dir=${first.dataDir}`, ...flags]);
    await before.start();
    await eventually('a write', async () => /^\d+$/.test(await ask(first.port, 'INCR starts')));
    await before.end('SIGTERM');
  }

  it('grows to three after running as Redis, without -raft, and at another address', async () => {
    cluster = await Cluster.prepare([[], [], []]);
    const [first, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    if (HAS_REDIS) {
      mkdirSync(first.dataDir, { recursive: true });
      const redis = await RedisServer.start(first.dataDir, '--appendonly', 'yes');
      expect(await ask(redis.port, 'SET starts 0')).toBe('OK');
      await redis.end('SIGTERM');
    }
    await runWithEarlierFlags(first, [`-listen=127.0.0.1:${first.port}`]);
    await runWithEarlierFlags(
      first,
      memberFlags({ ...first, id: first.id, raftPort: await freePort() }),
    );
    await first.start();
    await eventually('it leads', async () => (await raftInfo(first.port)).raft_state === 'Leader');
    expect(await ask(first.port, 'GET starts')).toBe('2');
    for (const [i, daemon] of others.entries()) {
      await daemon.start();
      expect(await addPeer(first, daemon)).toMatch(/is a learner .* key is [0-9a-f]{64}$/);
      await waitForVoters(first, i + 2);
    }
    for (const { port } of others) expect(await ask(port, 'GET starts')).toBe('2');
  });

  it('can be given its node ID later', async () => {
    cluster = await Cluster.prepare([[]]);
    const [node] = cluster.daemons as [Daemon];
    await runWithEarlierFlags(node, [`-listen=127.0.0.1:${node.port}`]);
    const named = node.with('-raft-node-id=mail-1');
    cluster.daemons[0] = named;
    await named.start();
    await named.prints('Entering leader state');
    expect(await ask(named.port, 'GET starts')).toBe('1');
    expect(await raft(named, 'LISTPEERS')).toMatch(/^id=mail-1 role=leader/);
    await named.kill();
    await expect(node.start()).rejects.toThrow('E_FOREIGN_DATA');
    // A standalone node needs no node ID.
    await runWithEarlierFlags(node, [`-listen=127.0.0.1:${node.port}`]);
    rmSync(`${named.dataDir}/raft`, { recursive: true });
    for (const _ of ['first', 'second']) {
      await expect(named.start()).rejects.toThrow(/is new, and .* restore --from/);
    }
  });
});

describe('three standalone nodes restarted as peers', () => {
  /** `withData`: numbers of the nodes that get a key, counted from 1. */
  async function restartAsPeers(withData: readonly number[]): Promise<Daemon[]> {
    cluster = await Cluster.prepare([[], [], []]);
    const { daemons } = cluster;
    await Promise.all(daemons.map((daemon) => daemon.start()));
    await Promise.all(daemons.map((daemon) => daemon.prints('Entering leader state')));
    for (const number of withData) {
      await eventually('a write', async () => {
        return (await ask(cluster.ports[number - 1]!, `SET kept ${number}`)) === 'OK';
      });
    }
    await cluster.killAll();
    const peers = `-raft-peers=${peerList(daemons)}`;
    for (const [i, daemon] of daemons.entries()) daemons[i] = daemon.with(peers);
    await Promise.all(daemons.map((daemon) => daemon.start()));
    return daemons;
  }

  it('form one cluster if none has data', async () => {
    const daemons = await restartAsPeers([]);
    await cluster.leader();
    for (const daemon of daemons) await waitForVoters(daemon, 3);
    expect(await ask(cluster.ports[0]!, 'SET new 1')).toBe('OK');
    expect(await ask(cluster.ports[1]!, 'GET new')).toBe('1');
  });

  it('form one cluster that keeps the data if only one has data', async () => {
    const daemons = await restartAsPeers([2]);
    for (const daemon of daemons) await waitForVoters(daemon, 3);
    for (const { port } of daemons) expect(await ask(port, 'GET kept')).toBe('2');
    await cluster.killAll();
    await cluster.startAll();
    for (const { port } of daemons) expect(await ask(port, 'GET kept')).toBe('2');
  });

  it('serve no clients if two have data, and suggest the command that resolves it', async () => {
    const [one, two, three] = (await restartAsPeers([1, 2])) as [Daemon, Daemon, Daemon];
    for (const [daemon, other] of [
      [one, two],
      [two, one],
    ] as const) {
      await daemon.prints('refuses clients until all its peers can join it');
      expect(daemon.output).toContain(`RAFT.RESET ${other.id} at ${other.id}`);
      expect(daemon.output).toContain('start this node without peers');
    }
    // Each command waits for some seconds first.
    const replies = [one, two].flatMap(({ port }) => [
      ask(port, 'GET kept'),
      ask(port, 'SET kept 3'),
    ]);
    for (const reply of await Promise.all(replies)) expect(reply).toMatch(/^LOADING/);
    await three.prints('No first election yet');
    expect(await raft(two, 'RESET node-2')).toContain('deletes its data');
    for (const daemon of [one, two, three]) await waitForVoters(daemon, 3);
    for (const { port } of [one, two, three]) expect(await ask(port, 'GET kept')).toBe('1');
  });
});

describe("a node missing from the other nodes' peer lists", () => {
  it('joins during bootstrap, but does not rejoin by itself after removal', async () => {
    const same = [2, 3];
    cluster = await Cluster.prepare([same, same, same], [], { env: { HELIOS_CLUSTER_SECRET: '' } });
    const [node, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
    for (const daemon of cluster.daemons) await waitForVoters(daemon, 3);
    expect(await raft(others[0]!, `REMOVEPEER ${node.id}`)).toBe('OK');
    await node.kill();
    rmSync(node.dataDir, { recursive: true });
    await node.start();
    const address = `127.0.0.1:${node.raftPort}`;
    await node.prints(`addpeer ${node.id} ${address}`);
    const applicant = `id=${node.id},addr=${address}`;
    for (const { id, port } of others) {
      await eventually(`${id} shows who asks to join`, async () => {
        return (await raftInfo(port)).raft_applicant0 === applicant;
      });
    }
    expect(await addPeer(others[0]!, node)).toContain('is a learner now');
    await waitForVoters(node, 3);
  });
});
