// Cluster formation when the first node lists no peers, as in a Compose file. test/docs/guides
// covers the other topologies.

import { afterEach, expect, it } from 'vitest';
import { allocateNodes, Cluster } from '../harness/cluster.js';
import { Daemon, memberFlags } from '../harness/daemon.js';
import { addPeer, waitForVoters } from '../harness/membership.js';
import { findStackTrace } from '../harness/programs.js';
import { ask, raftInfo } from '../harness/resp-client.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';

let cluster: Cluster;
afterEach(() => cluster?.stop());

/** Checks that a write on any node is readable on every node. */
async function expectOneCluster(): Promise<void> {
  // A member that starts late is a learner at first.
  await eventually('one leader and two followers', async () => {
    const infos = await Promise.all(cluster.ports.map(raftInfo));
    const states = infos.map((info) => info.raft_state).sort();
    return states.join() === 'Follower,Follower,Leader';
  });
  for (const port of cluster.ports) expect(await ask(port, `SET from:${port} 1`)).toBe('OK');
  const keys = cluster.ports.map((port) => `from:${port}`).join(' ');
  for (const port of cluster.ports) expect(await ask(port, `EXISTS ${keys}`)).toBe('3');
  for (const { output } of cluster.daemons) expect(findStackTrace(output)).toBeNull();
}

/** As in the cluster guide's Compose file: nodes use host names, and node 1 lists no peers. */
async function prepareComposeCluster(): Promise<Cluster> {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  const daemons = places.map((place, i) => {
    const others = places.filter((other) => other !== place);
    const peers = others.map(({ id, raftPort }) => `${id}:localhost:${raftPort}`).join(',');
    const env = i === 0 ? {} : { HELIOS_RAFT_PEERS: peers };
    return new Daemon(place, memberFlags(place, 'localhost'), { env });
  });
  return new Cluster(directory, daemons);
}

it('a node without peers joins the nodes that list it, even if it starts last', async () => {
  cluster = await prepareComposeCluster();
  const [first, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
  await Promise.all(others.map((daemon) => daemon.start()));
  await Promise.all(others.map((daemon) => daemon.prints('No first election yet')));
  expect(others[0]!.output).toContain(`node-1 (localhost:${first.raftPort})`);
  await first.start();
  await expectOneCluster();
  await cluster.killAll();
  await cluster.startAll();
  await expectOneCluster();
});

it('a standalone node keeps its data and admits nodes that list it as a peer', async () => {
  cluster = await prepareComposeCluster();
  const [first, second] = cluster.daemons as [Daemon, Daemon];
  await first.start();
  await eventually(
    'the first node is leader',
    async () => (await raftInfo(first.port)).raft_state === 'Leader',
  );
  expect(await ask(first.port, 'SET alone 1')).toBe('OK');
  expect((await raftInfo(first.port)).raft_peers).toBe('0');
  const others = cluster.others(first);
  await Promise.all(others.map((daemon) => daemon.start()));
  await Promise.all(others.map((daemon) => daemon.prints(`RAFT.ADDPEER ${daemon.id} `)));
  for (const daemon of others) {
    expect(await addPeer(first, daemon)).toContain(`${daemon.id} is a learner`);
    await waitForVoters(first, cluster.daemons.indexOf(daemon) + 1);
  }
  await expectOneCluster();
  expect(await ask(second.port, 'GET alone')).toBe('1');
});
