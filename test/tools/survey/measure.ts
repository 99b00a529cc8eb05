// Runs the rows of one data set on a new cluster and on the peer, while other clients wait.

import { rmSync } from 'node:fs';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FREE_HTTP_PORT } from '../../harness/http-api.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { LatencyProbe } from '../bench/latency-probe.js';
import { type DataSet, GROWTH, type Row } from './row.js';
import { Site } from './site.js';

const PROBE_PAUSE_MS = 4;

export interface Timing {
  readonly ms: number;
  /** The longest wait of another client during the call. */
  readonly waitMs: number;
}

/** The timing of each row, or why it failed. */
export type Timings = Map<Row<unknown>, Timing | Error>;

/** Repeats the row's own probe until the returned function is called. */
function startOwnProbe(row: Row<unknown>, site: Site, input: unknown): () => Promise<number> {
  let stopped = false;
  const repeat = async (): Promise<number> => {
    let longest = 0;
    while (row.probe !== undefined && !stopped) {
      const startedAt = performance.now();
      await row.probe(site, input);
      longest = Math.max(longest, performance.now() - startedAt);
      await sleep(PROBE_PAUSE_MS);
    }
    return longest;
  };
  const result = repeat();
  result.catch(() => {});
  return () => {
    stopped = true;
    return result;
  };
}

async function timeRow(
  row: Row<unknown>,
  site: Site,
  input: unknown,
  probes: readonly LatencyProbe[],
): Promise<Timing> {
  await row.before?.(site, input);
  await snapshotsFinished(site);
  await Promise.all(probes.map((probe) => probe.longestWait()));
  const stopOwnProbe = startOwnProbe(row, site, input);
  const startedAt = performance.now();
  const check = await row.call(site, input).catch(async (error) => {
    await stopOwnProbe();
    throw error;
  });
  const ms = performance.now() - startedAt;
  const waits = await Promise.all([stopOwnProbe(), ...probes.map((probe) => probe.longestWait())]);
  if (typeof check === 'function') await check();
  return { ms, waitMs: Math.max(...waits) };
}

/** Keeps the aftermath of earlier writes out of a row's figures. */
export async function snapshotsFinished({ cluster }: Site): Promise<void> {
  for (const port of cluster?.ports ?? []) {
    await eventually('no snapshot is running', async () =>
      (await ask(port, 'INFO persistence')).includes('rdb_bgsave_in_progress:0'),
    );
  }
}

async function timeRows(set: DataSet, site: Site, probed: readonly Daemon[]): Promise<Timings> {
  const probes = probed.map(({ port }) => new LatencyProbe(port, ['PING'], PROBE_PAUSE_MS));
  const timings: Timings = new Map();
  try {
    await site.redis.flushall();
    const input = await set.prepare(site);
    for (const row of set.rows) {
      timings.set(row, await timeRow(row, site, input, probes).catch((error: Error) => error));
    }
  } catch (error) {
    for (const row of set.rows) timings.set(row, error as Error);
  } finally {
    await Promise.all(probes.map((probe) => probe.stop()));
    await site.close();
  }
  return timings;
}

/** The timings for the small input and for the large one. */
export async function timeOnHelios(set: DataSet): Promise<[Timings, Timings]> {
  const cluster = await Cluster.start(3, [FREE_HTTP_PORT, ...(set.flags ?? [])]);
  const timeAt = async (size: number): Promise<Timings> => {
    const leader = await cluster.leader();
    const follower = cluster.others(leader)[0]!;
    return timeRows(set, new Site(follower, cluster, size), [follower, leader]);
  };
  try {
    await cluster.ready();
    return [await timeAt(set.size), await timeAt(set.size * GROWTH)];
  } finally {
    await cluster.stop();
  }
}

/** The timings for the large input on one server that syncs every write. */
export async function timeOnPeer(set: DataSet): Promise<Timings> {
  const rows = set.rows.filter((row) => row.hasPeer);
  if (rows.length === 0 || !HAS_REDIS || !process.env.HELIOS_REDIS_SERVER) return new Map();
  const directory = temporaryDirectory();
  const durable = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const server = await RedisServer.start(directory, ...durable);
  try {
    return await timeRows({ ...set, rows }, new Site(server, null, set.size * GROWTH), [server]);
  } finally {
    await server.kill();
    rmSync(directory, { recursive: true });
  }
}
