// Connections between members can stay open without carrying data, because TCP retransmits at
// growing intervals of up to two minutes. Members replace such connections, so that they follow one
// leader soon after a network cut has ended.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { allocateNodes, Cluster } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { SwallowingProxy } from './swallowing-proxy.js';

let cluster: Cluster;
let proxies: SwallowingProxy[];

/** Three members that reach each other only through proxies. */
beforeAll(async () => {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  proxies = await Promise.all(places.map(({ raftPort }) => SwallowingProxy.start(raftPort)));
  const peers = proxies.map(({ port }, i) => `node-${i + 1}:127.0.0.1:${port}`).join(',');
  const daemons = places.map((place, i) => {
    const advertise = `-raft-advertise-addr=127.0.0.1:${proxies[i]!.port}`;
    return new Daemon(place, [...memberFlags(place), advertise], {
      env: { HELIOS_RAFT_PEERS: peers },
    });
  });
  cluster = new Cluster(directory, daemons);
  await cluster.startAll();
});

afterAll(async () => {
  await cluster?.stop();
  await Promise.all(proxies.map((proxy) => proxy.close()));
});

it('members follow one leader again after all their connections went silent', async () => {
  expect(await ask(cluster.ports[0]!, 'SET before 1')).toBe('OK');
  const silent = proxies.reduce((sum, proxy) => sum + proxy.swallow(), 0);
  expect(silent).toBeGreaterThanOrEqual(6);
  // The old leader cannot tell this from a partition, so it may fail a write that has to wait.
  const writes = async () => (await ask(cluster.ports[0]!, 'SET after 1')) === 'OK';
  await eventually('a write succeeds', writes);
  await cluster.leader();
});

it('the leader reaches a member again whose connections went silent', async () => {
  const leader = await cluster.leader();
  const [lost] = cluster.others(leader) as [Daemon];
  const proxy = proxies[cluster.daemons.indexOf(lost)]!;
  expect(proxy.swallow()).toBeGreaterThanOrEqual(2);
  expect(await ask(leader.port, 'SET after 1')).toBe('OK');
  await eventually('the member has what the others have', async () => {
    const infos = await Promise.all(cluster.ports.map(raftInfo));
    const indexes = new Set(infos.map((info) => info.raft_applied_index));
    const leaders = new Set(infos.map((info) => info.raft_leader));
    return indexes.size === 1 && leaders.size === 1 && !leaders.has('');
  });
  expect(await ask(lost.port, 'GET after')).toBe('1');
});
