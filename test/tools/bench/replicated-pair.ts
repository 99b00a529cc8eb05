// Compares three Helios nodes with a reference server and its two replicas, by throughput and by
// CPU time per operation. All six sync every write. The reference replicates asynchronously, which
// is a weaker guarantee than Helios gives.

import { existsSync, readdirSync, readFileSync, statfsSync } from 'node:fs';
import type { Daemon } from '../../harness/daemon.js';
import { type Figure, medianPair } from './figure.js';
import { redisReplicated, startHeliosCluster, type Target } from './targets.js';

export interface Pair<T> {
  readonly ours: T;
  readonly base: T;
}

const MEMORY_DIRECTORY = '/dev/shm';
const FREE_BYTES_MIN = 3 * 2 ** 30;

export function startPair(): Promise<Pair<Target>> {
  return inMemory(startPairOnDisk);
}

export async function startPairOnDisk(): Promise<Pair<Target>> {
  return { ours: await startHeliosCluster('every'), base: await redisReplicated() };
}

/** The data is in memory-backed files if there is room, so that disk noise does not count. */
export async function inMemory<T>(start: () => Promise<T>): Promise<T> {
  const { TMPDIR } = process.env;
  if (freeBytes(MEMORY_DIRECTORY) >= FREE_BYTES_MIN) process.env.TMPDIR = MEMORY_DIRECTORY;
  else console.log(`(${MEMORY_DIRECTORY} has less than 3 GiB free, so the data is on disk)`);
  try {
    return await start();
  } finally {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
  }
}

function freeBytes(directory: string): number {
  if (!existsSync(directory)) return 0;
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize;
}

/** CPU time of all threads, in ms. Child processes, such as an AOF rewrite, are not included. */
export function cpuMs(daemons: readonly Daemon[]): number {
  let nanoseconds = 0;
  for (const { pid } of daemons) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const statistics = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1');
      nanoseconds += Number.parseInt(statistics, 10);
    }
  }
  return nanoseconds / 1e6;
}

/** Measures both sides in turn, after one warm-up round. Returns a lookup of the medians. */
export async function measureInTurn<Side, Name extends string>(
  sides: Pair<Side>,
  rounds: number,
  measure: (side: Side) => Promise<Record<Name, number>>,
): Promise<(name: Name) => Pick<Figure, 'ours' | 'base'>> {
  const samples: Pair<Record<Name, number>>[] = [];
  for (let round = 0; round <= rounds; round += 1) {
    const sample = { ours: await measure(sides.ours), base: await measure(sides.base) };
    if (round > 0) samples.push(sample);
  }
  return (name) =>
    medianPair(
      samples.map(({ ours }) => ours[name]),
      samples.map(({ base }) => base[name]),
    );
}

/** The part that `--only ROW/PART` names, or all parts. */
export function selectParts<T>(parts: Readonly<Record<string, T>>, name: string | null): T[] {
  if (name === null) return Object.values(parts);
  if (Object.hasOwn(parts, name)) return [parts[name]!];
  throw new Error(`the part must be one of ${Object.keys(parts).join(', ')}`);
}
