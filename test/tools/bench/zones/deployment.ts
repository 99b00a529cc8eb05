// Three emulated zones. Each has a network volume, a Helios member and a Valkey server.

import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { allocateNodes, Cluster, peerList } from '../../../harness/cluster.js';
import { Daemon, memberFlags } from '../../../harness/daemon.js';
import { hasPrograms } from '../../../harness/programs.js';
import { RedisServer } from '../../../harness/redis-server.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';
import { type FileSystem, mountVolume, type NetworkVolume } from './network-volume.js';
import type { Teardown } from './teardown.js';

/** The time of a round trip between zones, and of a device write. */
export const ZONE_LATENCY_MS = 4;

export interface Zones {
  readonly directory: string;
  readonly volumes: readonly NetworkVolume[];
  readonly teardown: Teardown;
}

/** The ports under which clients reach Valkey's primary from its own zone, and from another. */
export interface PrimaryPorts {
  readonly inside: number;
  readonly outside: number;
}

export async function createZones(fileSystem: FileSystem, teardown: Teardown): Promise<Zones> {
  if (process.getuid?.() !== 0 || !hasPrograms('nbdkit', 'nbdfuse', `mkfs.${fileSystem}`))
    throw new Error('needs root, and: apt-get install nbdkit libnbd-bin fuse3 xfsprogs');
  const directory = temporaryDirectory();
  teardown.add(() => rmSync(directory, { recursive: true }));
  const volumes: NetworkVolume[] = [];
  for (const zone of ['a', 'b', 'c']) {
    volumes.push(await mountVolume(join(directory, zone), fileSystem, ZONE_LATENCY_MS, teardown));
  }
  return { directory, volumes, teardown };
}

/** For each port, returns one that reaches it with the latency of another zone. */
async function linkTo(ports: readonly number[], teardown: Teardown): Promise<number[]> {
  const workerData = { ports, roundTripMs: ZONE_LATENCY_MS };
  const worker = new Worker(new URL('links-worker.js', import.meta.url), { workerData });
  teardown.add(() => worker.terminate());
  const [linkPorts] = await once(worker, 'message');
  return linkPorts;
}

export async function startHelios(
  { directory, volumes, teardown }: Zones,
  flags: readonly string[] = [],
): Promise<Cluster> {
  const places = (await allocateNodes(directory, volumes.length)).map((place, zone) => ({
    ...place,
    dataDir: join(volumes[zone]!.mountPoint, 'helios'),
  }));
  const raftPorts = places.map(({ raftPort }) => raftPort);
  const links = await linkTo(raftPorts, teardown);
  const peers = peerList(places.map((place, zone) => ({ ...place, raftPort: links[zone]! })));
  const daemons = places.map((place, zone) => {
    const addresses = [`-raft-peers=${peers}`, `-raft-advertise-addr=127.0.0.1:${links[zone]}`];
    return new Daemon(place, [...memberFlags(place), ...addresses, ...flags]);
  });
  const cluster = new Cluster(directory, daemons);
  teardown.add(() => cluster.killAll());
  await cluster.startAll();
  await cluster.ready();
  return cluster;
}

export async function startValkey({ volumes, teardown }: Zones): Promise<PrimaryPorts> {
  const start = async ({ mountPoint }: NetworkVolume, ...flags: string[]): Promise<number> => {
    const directory = join(mountPoint, 'valkey');
    mkdirSync(directory);
    const server = await RedisServer.start(directory, '--appendonly', 'yes', ...flags);
    teardown.add(() => server.kill());
    return server.port;
  };
  const inside = await start(volumes[0]!);
  const outside = (await linkTo([inside], teardown))[0]!;
  for (const volume of volumes.slice(1)) {
    await start(volume, '--replicaof', '127.0.0.1', String(outside));
  }
  await eventually('both replicas follow', async () => {
    return (await ask(inside, 'INFO replication')).match(/state=online/g)?.length === 2;
  });
  return { inside, outside };
}
