// Members are identified by their keys. A node that takes a member's ID and address gets no data
// and no vote, and peer traffic is encrypted.

import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { keyOf } from '../../harness/member-client.js';
import { raft, waitForVoters } from '../../harness/membership.js';
import { freePort } from '../../harness/ports.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Load } from '../cluster/load.js';

const NO_SECRET = { HELIOS_CLUSTER_SECRET: '' };

let cluster: Cluster;
afterAll(() => cluster?.stop());

/** Starts a node with the id and the address of `member`, and no data. */
async function impersonate(member: Daemon, env: NodeJS.ProcessEnv): Promise<Daemon> {
  const { id, raftPort } = member;
  const dataDir = join(cluster.directory, 'impostor');
  const place = { id, raftPort, dataDir, port: await freePort() };
  const peers = { HELIOS_RAFT_PEERS: peerList(cluster.daemons) };
  const impostor = new Daemon(place, memberFlags(place), { env: { ...peers, ...env } });
  impostor.launch();
  return impostor;
}

async function impostorTest(impostorEnv: NodeJS.ProcessEnv): Promise<void> {
  const leader = await cluster.leader();
  const [victim, other] = cluster.others(leader) as [Daemon, Daemon];
  expect(await ask(leader.port, 'SET secret:key secret-value')).toBe('OK');
  const before = await raftInfo(victim.port);
  await victim.kill();
  const impostor = await impersonate(victim, impostorEnv);
  try {
    await leader.prints('does not have the key of that member');
    // Two members are a majority of three; an impostor's vote would make one of them enough.
    await other.kill();
    await eventually('the leader is alone', async () => {
      return (await raftInfo(leader.port)).raft_state !== 'Leader';
    });
    expect(await ask(leader.port, 'SET by:one 1')).toMatch(/CLUSTERDOWN|UNKNOWN/);
    expect((await raftInfo(impostor.port)).raft_last_log_index ?? '0').toBe('0');
  } finally {
    await impostor.kill();
  }
  await Promise.all([victim.start(), other.start()]);
  await cluster.leader();
  await waitForVoters(leader, 3);
  const after = await raftInfo(victim.port);
  expect(after.raft_node_uuid).toBe(before.raft_node_uuid);
  expect(after.raft_standing).toBe('admitted');
}

it('an impostor with a wrong secret gets no data and no vote, and the member comes back', async () => {
  cluster = await Cluster.start(3);
  await impostorTest({ HELIOS_CLUSTER_SECRET: 'a wrong one' });
  await cluster.stop();
});

/** Forwards connections and records their traffic. */
class Wiretap {
  readonly port: number;
  heard = '';
  readonly #server: Server;

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.port = port;
  }

  static start(to: number): Promise<Wiretap> {
    return new Promise((resolve) => {
      const server = createServer((near) => tap.#join(near, createConnection(to, '127.0.0.1')));
      let tap: Wiretap;
      server.listen(0, '127.0.0.1', () => {
        tap = new Wiretap(server, (server.address() as { port: number }).port);
        resolve(tap);
      });
    });
  }

  close(): void {
    this.#server.close();
  }

  #join(near: Socket, far: Socket): void {
    for (const [from, into] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('error', () => {});
      from.on('data', (chunk: Buffer) => {
        this.heard += chunk.latin1Slice();
        into.write(chunk);
      });
      from.on('close', () => into.destroy());
    }
  }
}

it('captured peer traffic reveals no ID, key or value', async () => {
  cluster = await Cluster.prepare([
    [1, 2],
    [1, 2],
  ]);
  const [one, two] = cluster.daemons as [Daemon, Daemon];
  const tap = await Wiretap.start(two.raftPort);
  const flags = [...memberFlags(two), `-raft-advertise-addr=127.0.0.1:${tap.port}`];
  const peers = peerList([one, { ...two, id: two.id, raftPort: tap.port }]);
  const env = { HELIOS_RAFT_PEERS: peers, ...NO_SECRET };
  const daemons = [new Daemon(one, memberFlags(one), { env }), new Daemon(two, flags, { env })];
  cluster.daemons.splice(0, 2, ...daemons);
  await cluster.startAll();
  for (let i = 0; i < 10; i++) {
    for (const { port } of daemons) {
      expect(await ask(port, `SET plain:${i} ${'readable'.repeat(99)}`)).toBe('OK');
    }
  }
  expect(tap.heard.length).toBeGreaterThan(5000);
  expect(tap.heard).not.toMatch(/readable|plain:|node-1|SET|clusterId/);
  tap.close();
  await cluster.stop();
});

/** Each test leaves three healthy members. */
describe('three members without a secret', () => {
  beforeAll(async () => {
    cluster = await Cluster.start(3, [], { env: NO_SECRET });
  });

  it('give an impostor no data and no vote, and the member it imitates comes back', () =>
    impostorTest(NO_SECRET));

  it('replace their keys under load without a failed command', async () => {
    const leader = await cluster.leader();
    const keys = cluster.daemons.map(keyOf);
    const load = new Load(cluster.ports, 2);
    for (const daemon of [...cluster.others(leader), leader]) {
      const { id } = daemon;
      const reply = await raft(daemon, `ROTATEKEY ${id}`);
      const [, fingerprint] = /^key=([0-9a-f]{64})$/.exec(reply) ?? [];
      expect(fingerprint, reply).toBeDefined();
      await eventually('the roster has the new key', async () =>
        (await ask(leader.port, 'RAFT.LISTPEERS')).includes(`key=${fingerprint}`),
      );
    }
    await sleep(200);
    const tally = await load.stop();
    expect(tally.maybePushed.size + tally.unknownIncrements).toBe(0);
    expect(load.acknowledged).toBeGreaterThan(20);
    for (const [i, daemon] of cluster.daemons.entries()) expect(keyOf(daemon)).not.toBe(keys[i]);
    // The new keys are on disk.
    await cluster.killAll();
    await cluster.startAll();
    expect(await ask(leader.port, 'SET after 1')).toBe('OK');
  });

  it('require an operator to readmit a member with a new disk', async () => {
    const leader = await cluster.leader();
    const [victim] = cluster.others(leader) as [Daemon];
    await ask(leader.port, 'SET kept 1');
    await victim.kill();
    rmSync(victim.dataDir, { recursive: true });
    await victim.start();
    await leader.prints(`RAFT.READMIT ${victim.id}`);
    await victim.prints('Another member has data');
    const reply = await raft(leader, `READMIT ${victim.id}`);
    expect(reply).toMatch(/is a member again; its key is [0-9a-f]{64}$/);
    await waitForVoters(leader, 3);
    expect(await ask(victim.port, 'GET kept')).toBe('1');
    expect(readFileSync(join(victim.dataDir, 'raft/member.key'), 'utf8')).toContain('PRIVATE KEY');
  });

  it('readmit a wiped member at a new address', async () => {
    const leader = await cluster.leader();
    const [victim] = cluster.others(leader) as [Daemon];
    await victim.kill();
    rmSync(victim.dataDir, { recursive: true });
    const { id, port, dataDir } = victim;
    const moved = { id, port, dataDir, raftPort: await freePort() };
    const env = { HELIOS_RAFT_PEERS: peerList([...cluster.others(victim), moved]), ...NO_SECRET };
    const again = new Daemon(moved, memberFlags(moved), { env });
    cluster.daemons[cluster.daemons.indexOf(victim)] = again;
    await again.start();
    const reply = await raft(leader, `READMIT ${again.id} 127.0.0.1:${again.raftPort}`);
    expect(reply).toContain('is a member again');
    await waitForVoters(leader, 3);
    expect(await ask(leader.port, 'RAFT.LISTPEERS')).toContain(`:${again.raftPort} `);
  });

  it('readmit a member that lost only its key, keeping its data', async () => {
    const leader = await cluster.leader();
    const [victim, other] = cluster.others(leader) as [Daemon, Daemon];
    const file = join(victim.dataDir, 'raft/member.key');
    const { raft_node_uuid: uuid } = await raftInfo(victim.port);
    await victim.kill();
    // A copy of another member's key is not accepted.
    copyFileSync(join(other.dataDir, 'raft/member.key'), file);
    await victim.start();
    expect(await raft(leader, `READMIT ${victim.id}`)).toContain(`has the key of ${other.id}`);
    await victim.kill();
    rmSync(file);
    await victim.start();
    expect(await raft(leader, `READMIT ${victim.id}`)).toContain('is a member again');
    await eventually('it follows the leader', async () => {
      return (await raftInfo(victim.port)).raft_leader === leader.id;
    });
    expect((await raftInfo(victim.port)).raft_node_uuid).toBe(uuid);
    expect(await ask(victim.port, 'SET after 1')).toBe('OK');
  });
});
