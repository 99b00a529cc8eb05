// A non-member cannot harm a cluster by answering at a stopped member's address, impersonating a
// member, or reusing a former member's data.

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import {
  encodeHello,
  encodeRefusal,
  type LinkKind,
  refusalOf,
} from '../../../src/store/peer/handshake.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { keyOf, newPeerNet } from '../../harness/member-client.js';
import { raft, waitForVoters } from '../../harness/membership.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';

const NO_SECRET = { HELIOS_CLUSTER_SECRET: '' };

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(3, [], { env: NO_SECRET });
});
afterAll(() => cluster?.stop(/was removed from the cluster/));

/** Returns the contents of a member's log segments. */
function logOf({ dataDir }: Daemon): string {
  const directory = `${dataDir}/appendonlydir`;
  const names = readdirSync(directory).filter((name) => name.endsWith('.incr.aof'));
  return names.map((name) => readFileSync(`${directory}/${name}`, 'latin1')).join('');
}

/**
 * Sends a handshake to `to` that claims to be from `member`, using the key of `holder` or a fresh
 * key. Resolves with the first reply.
 */
async function greetAs(member: Daemon, to: Daemon, kind: LinkKind, holder?: Daemon) {
  const net = newPeerNet(holder && keyOf(holder));
  const info = await raftInfo(to.port);
  const uuid = /owner=(\S+)/.exec(logOf(member))![1]!;
  return new Promise<string>((resolve, reject) => {
    const connection = net.connect({ host: '127.0.0.1', port: to.raftPort }, (proof) => {
      const identity = {
        nodeId: member.id,
        uuid,
        clusterId: info.raft_cluster_id!,
        level: FEATURE_LEVEL,
        members: '',
        ...({
          standing: 'admitted',
          respAddress: '127.0.0.1:1',
          raftAddress: '127.0.0.1:2',
        } as const),
      };
      const greeting = { ...identity, ...net.evidence(proof, 'dialer') };
      connection.write(encodeHello(greeting, kind, to.id));
    });
    connection.onData((chunk) => {
      connection.destroy();
      resolve(chunk.toString('latin1'));
    });
    connection.onClose(() => reject(new Error('closed without an answer')));
  });
}

it("an impostor at a stopped member's address cannot announce removals", async () => {
  const leader = await cluster.leader();
  const [victim] = cluster.others(leader) as [Daemon];
  await victim.kill();
  const net = newPeerNet();
  let refused = 0;
  const listener = await net.listen(
    { host: '127.0.0.1', port: victim.raftPort, failed: () => {} },
    (connection) => {
      connection.onData(() => {
        refused++;
        connection.write(encodeRefusal(refusalOf('removed', 'removed')));
        connection.end();
      });
    },
  );
  await eventually('both others have dialed', () => refused >= 2);
  await sleep(500);
  for (const { port, running } of cluster.daemons) {
    if (running) expect(await ask(port, 'SET still:here 1')).toBe('OK');
  }
  await listener.close();
  await victim.start();
  await cluster.leader();
});

it('a node that sends a join invitation cannot impersonate a member', async () => {
  const leader = await cluster.leader();
  const [other] = cluster.others(leader) as [Daemon];
  const before = await raftInfo(other.port);
  await greetAs(leader, other, 'join');
  expect(await raftInfo(other.port)).toMatchObject({
    raft_leader_address: before.raft_leader_address,
  });
});

it('a removed member that kept its data cannot rejoin under another identity', async () => {
  const leader = await cluster.leader();
  const [removed, other] = cluster.others(leader) as [Daemon, Daemon];
  expect(await raft(leader, `REMOVEPEER ${removed.id}`)).toBe('OK');
  await waitForVoters(leader, 2);
  await removed.end('SIGTERM');
  const answer = await greetAs(other, leader, 'raft', removed);
  expect(answer).toContain('does not have the key');
  const log = logOf(removed);
  expect(log).toContain(other.id);
  expect(log).not.toMatch(/secret|PRIVATE/);
});
