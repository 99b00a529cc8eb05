// `npm run bench -- --only round-trips`: how many round trips between members an operation waits
// for, at the leader and at a follower. Each operation is timed on fast links and on slow ones, so
// the machine's speed cancels out. `--only round-trips/PART` selects one of ROUND_TRIP_ROWS.

import { allocateNodes, Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';
import { DelayProxy } from '../sites/delay-proxy.js';
import { AppClients } from './app-clients.js';
import { atMost, type Bench, type Figure, median } from './figure.js';
import { inMemory, selectParts } from './replicated-pair.js';
import { ROUND_TRIP_ROWS, type RoundTripRow } from './round-trip-rows.js';
import { clusterTarget, type Target } from './targets.js';

const ROUND_TRIP_MS = 50;
const SAMPLES_PER_ROUND = 3;
const SAMPLES_MIN = 5;
const TOLERANCE = 1.15;

export async function* roundTrips({ rounds, part }: Bench): AsyncGenerator<Figure> {
  const rows = selectParts(ROUND_TRIP_ROWS, part);
  const samples = Math.max(SAMPLES_MIN, rounds * SAMPLES_PER_ROUND);
  const proxies: DelayProxy[] = [];
  try {
    const leader = await inMemory(() => startBehindProxies(proxies));
    const follower = { ...leader, port: leader.ports.find((port) => port !== leader.port)! };
    const cases = rows.flatMap((row) => [
      { row, store: leader, where: 'leader' },
      { row, store: follower, where: 'follower' },
    ]);
    // The proxies cannot speed up again, so all measurements on fast links come first.
    const fastMs: number[] = [];
    for (const { row, store } of cases) fastMs.push(await medianMs(row, store, 2 * samples, 0));
    for (const proxy of proxies) proxy.slowDownTo(ROUND_TRIP_MS / 2);
    for (const [at, { row, store, where }] of cases.entries()) {
      const slowMs = await medianMs(row, store, samples, ROUND_TRIP_MS);
      yield {
        what: `${row.what}, ${where}`,
        unit: 'trips',
        ours: (slowMs - fastMs[at]!) / ROUND_TRIP_MS,
        base: row.target,
        goal: atMost(TOLERANCE),
      };
    }
  } finally {
    for (const proxy of proxies) proxy.close();
  }
}

/** Starts three members that reach each other through proxies, which it adds to `proxies`. */
async function startBehindProxies(proxies: DelayProxy[]): Promise<Target> {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  proxies.push(...places.map(({ raftPort }) => new DelayProxy(raftPort, 0)));
  const ports = await Promise.all(proxies.map((proxy) => proxy.listen()));
  const peers = peerList(places.map((place, at) => ({ ...place, raftPort: ports[at]! })));
  const daemons = places.map((place, at) => {
    const addresses = [`-raft-peers=${peers}`, `-raft-advertise-addr=127.0.0.1:${ports[at]}`];
    return new Daemon(place, [...memberFlags(place), ...addresses]);
  });
  const cluster = new Cluster(directory, daemons);
  try {
    await cluster.startAll();
    await cluster.ready();
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return clusterTarget('helios, three, behind proxies', cluster);
}

async function medianMs(
  row: RoundTripRow,
  store: Target,
  samples: number,
  roundTripMs: number,
): Promise<number> {
  const clients = new AppClients(store.port);
  // Even a fast link needs a moment.
  const pause = (trips: number): Promise<void> => sleep(trips * Math.max(roundTripMs, 4));
  try {
    const operation = await row.start({ clients, store, pause });
    const times: number[] = [];
    for (let sample = 0; sample < samples; sample++) {
      await operation.prepare?.();
      const startedAt = performance.now();
      await operation.run();
      times.push(performance.now() - startedAt);
    }
    return median(times);
  } finally {
    await clients.close();
  }
}
