// The container health check, RAFT.READY and /readyz agree: a node is ready when it can serve
// clients, which requires a quorum.

import { afterEach, it } from 'vitest';
import { probeStore } from '../../../src/programs/cluster/probe.js';
import { allocateNodes, Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
afterEach(() => cluster?.stop());

/** Returns the results of the three probes, each `OK` if the node is ready. */
async function probeResults({ port }: Daemon, metricsPort: number): Promise<string[]> {
  const page = await fetch(`http://127.0.0.1:${metricsPort}/readyz`);
  return [
    await ask(port, 'RAFT.READY'),
    (await probeStore({ host: '127.0.0.1', port, tls: null })) ?? 'OK',
    page.status === 200 ? 'OK' : await page.text(),
  ];
}

/** On a busy machine a single answer may come too late. */
function waitForProbes(what: RegExp, daemon: Daemon, metricsPort: number): Promise<true> {
  return eventually(`three times ${what}`, async () => {
    return (await probeResults(daemon, metricsPort)).every((answer) => what.test(answer));
  });
}

it('a node is ready if and only if there is a quorum', async () => {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  const [metricsPort = 0] = await freePorts(1);
  const env = { HELIOS_RAFT_PEERS: peerList(places) };
  const daemons = places.map((place, at) => {
    const metrics = at === 0 ? [`-metrics-port=127.0.0.1:${metricsPort}`] : [];
    return new Daemon(place, [...memberFlags(place), ...metrics], { env });
  });
  cluster = new Cluster(directory, daemons);
  const [one, ...others] = daemons as [Daemon, ...Daemon[]];
  await one.start();
  await waitForProbes(/^CLUSTERDOWN /, one, metricsPort);
  await Promise.all(others.map((daemon) => daemon.start()));
  await waitForProbes(/^OK$/, one, metricsPort);
  await Promise.all(others.map((daemon) => daemon.kill()));
  await waitForProbes(/^CLUSTERDOWN /, one, metricsPort);
});
