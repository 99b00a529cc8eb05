// Starts the benchmarked servers on empty directories, and measures their resource use.

import { readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Cluster } from '../../harness/cluster.js';
import { Daemon, type DaemonOptions, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { RedisServer } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

export interface Target {
  readonly name: string;
  /** In a cluster, the leader's port. */
  readonly port: number;
  readonly ports: readonly number[];
  readonly daemons: readonly Daemon[];
  stop(): Promise<void>;
}

/** Total CPU time of the target's processes. */
export function cpuSeconds({ daemons }: Pick<Target, 'daemons'>): number {
  return userAndSystemSeconds(daemons, 11);
}

/** CPU time of child processes that have exited, such as an AOF rewrite. */
export function childCpuSeconds({ daemons }: Target): number {
  return userAndSystemSeconds(daemons, 13);
}

function userAndSystemSeconds(daemons: readonly Daemon[], userField: number): number {
  return daemons.reduce((sum, { pid }) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1]!.split(' ');
    return sum + (Number(fields[userField]) + Number(fields[userField + 1])) / 100;
  }, 0);
}

/** Disk writes, including those of child processes that have exited. */
export function writtenBytes({ daemons }: Target): number {
  return daemons.reduce((sum, { pid }) => {
    const io = readFileSync(`/proc/${pid}/io`, 'latin1');
    return sum + Number(/^write_bytes: (\d+)/m.exec(io)![1]);
  }, 0);
}

/** Resident memory of a process, MB. */
export function residentMegabytes({ pid }: Daemon): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1]) / 1024;
}

const started: Target[] = [];

function add(target: Target): Target {
  started.push(target);
  return target;
}

/** Stops all targets. Safe for targets that have already stopped. */
export async function stopTargets(): Promise<void> {
  for (const target of started.splice(0)) await target.stop();
}

function singleServerTarget(name: string, server: Daemon, directory: string): Target {
  const { port } = server;
  return add({
    name,
    port,
    ports: [port],
    daemons: [server],
    async stop() {
      await server.kill();
      rmSync(directory, { recursive: true, force: true });
    },
  });
}

/** One redis-server. Without flags it writes nothing but the snapshots that are asked for. */
export async function redis(...flags: readonly string[]): Promise<Target> {
  const directory = temporaryDirectory();
  const server = await RedisServer.start(directory, ...flags);
  return singleServerTarget(['redis-server', ...flags].join(' '), server, directory);
}

/** A redis-server with two replicas. All of them sync each write before they go on. */
export async function redisReplicated(): Promise<Target> {
  const durable = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const main = await redis(...durable);
  const replica = ['--replicaof', '127.0.0.1', String(main.port)];
  const all = [main, await redis(...durable, ...replica), await redis(...durable, ...replica)];
  await eventually('both replicas follow', async () => {
    return (await ask(main.port, 'INFO replication')).split('state=online').length === 3;
  });
  return { ...main, name: 'redis-server, three', daemons: all.flatMap(({ daemons }) => daemons) };
}

const BARE_SERVER = fileURLToPath(new URL('bare-server.js', import.meta.url));

/** See bare-server.ts for the options. This function supplies the file name for `--log`. */
export async function bareServer(...options: readonly string[]): Promise<Target> {
  const directory = temporaryDirectory();
  const port = await freePort();
  const place = { id: 'bare', port, raftPort: 0, dataDir: `${directory}/data` };
  const flags = [
    String(port),
    ...options.map((one) => one.replace('--log', `$&=${directory}/log`)),
  ];
  const how = { command: [process.execPath, BARE_SERVER], printsWhenOpen: 'Listening' };
  const server = new Daemon(place, flags, how);
  await server.start();
  return singleServerTarget('a bare server', server, directory);
}

export async function startBareCluster(): Promise<Target> {
  const others = [await bareServer('--member', '--log'), await bareServer('--member', '--log')];
  const main = await bareServer('--log', ...others.map(({ port }) => `--copy=${port}`));
  return { ...main, daemons: [main, ...others].flatMap(({ daemons }) => daemons) };
}

type Fsync = 'every' | 'interval' | 'none';

export async function startHeliosNode(
  fsync: Fsync,
  options?: DaemonOptions,
  ...flags: readonly string[]
): Promise<Target> {
  const directory = temporaryDirectory();
  const server = await startAlone(`${directory}/data`, [`-aof-fsync=${fsync}`, ...flags], options);
  return singleServerTarget(`helios, one, aof_fsync ${fsync}`, server, directory);
}

/** One node with the HTTP API, which takes no snapshot unless it is asked to. */
export function heliosForGrowth(): Promise<Target> {
  const flags = ['-snapshot-interval-cmds=0', '-snapshot-interval-time=0', FREE_HTTP_PORT];
  return startHeliosNode('interval', {}, ...flags);
}

export async function startHeliosCluster(fsync: Fsync, options?: DaemonOptions): Promise<Target> {
  const cluster = await Cluster.start(3, [`-aof-fsync=${fsync}`], options);
  return clusterTarget(`helios, three, aof_fsync ${fsync}`, cluster);
}

export async function clusterTarget(name: string, cluster: Cluster): Promise<Target> {
  const { port } = await cluster.leader();
  return add({
    name,
    port,
    ports: cluster.ports,
    daemons: cluster.daemons,
    stop: () => cluster.stop(),
  });
}
