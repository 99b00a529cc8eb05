// The cost of light traffic: CPU time beside etcd, and disk writes beside redis-server. Both sides
// run at the same time, so they see the same machine noise. TMPDIR must be on a real disk.

import { hasPrograms } from '../../harness/programs.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { startEtcd } from './etcd.js';
import { atMost, type Bench, type Figure, medianPair } from './figure.js';
import { cpuMs, type Pair, selectParts } from './replicated-pair.js';
import {
  redis,
  startHeliosCluster,
  startHeliosNode,
  type Target,
  writtenBytes,
} from './targets.js';

const VALUE = 'v'.repeat(100);
const WRITES_PER_SECOND = 10;
const WARM_UP_WRITES = 3000;
const CPU_SECONDS = 30;
/** Just over the default `snapshot_interval_time`. */
const DISK_SECONDS = 310;
const KEY_COUNTS = { '1m': 1_000_000, '10m': 10_000_000 };
const WAIT_MS = 1_800_000;

type Put = (key: string, value: string) => Promise<unknown>;

export async function* idle({ rounds }: Bench): AsyncGenerator<Figure> {
  if (!hasPrograms('etcd')) return;
  const helios = await startHeliosCluster('every');
  const ours = { daemons: helios.daemons, put: await writerTo(helios) };
  const base = await startEtcd();
  try {
    for (let n = 0; n < WARM_UP_WRITES; n++) {
      await Promise.all([ours, base].map(({ put }) => put(keyOf(n), VALUE)));
    }
    for (const rate of [WRITES_PER_SECOND, 0]) {
      const pair = await measureTogether({ ours, base }, rounds, async ({ daemons, put }) => {
        const before = cpuMs(daemons);
        const seconds = await writeSteadily(put, rate, CPU_SECONDS);
        return (cpuMs(daemons) - before) / seconds;
      });
      yield { what: `${rate} writes per second`, unit: 'ms/s', ...pair, goal: atMost(1) };
    }
  } finally {
    await base.stop();
  }
}

export async function* diskWrites({ load, rounds, part }: Bench): AsyncGenerator<Figure> {
  const keys = selectParts(KEY_COUNTS, part ?? '1m')[0]!;
  const ours = await startHeliosNode('every');
  const base = await redis('--appendonly', 'yes', '--appendfsync', 'always');
  for (const { port } of [base, ours]) {
    load(port, ['SET', 'key:#', VALUE], { keys, requests: keys, connections: 10, pipeline: 200 });
    // Start from an empty log, so that no snapshot is owed for the fill.
    const command = port === ours.port ? 'SAVE' : 'BGREWRITEAOF';
    await snapshotFinished(port);
    const isAccepted = async () => /^(?:OK|Background)/.test(await ask(port, command, WAIT_MS));
    await eventually(`${command} is accepted`, isAccepted, WAIT_MS);
    await snapshotFinished(port);
  }
  const pair = await measureTogether({ ours, base }, rounds, async (target) => {
    const before = writtenBytes(target);
    await writeSteadily(await writerTo(target), WRITES_PER_SECOND, DISK_SECONDS);
    await snapshotFinished(target.port);
    return (writtenBytes(target) - before) / 2 ** 20;
  });
  const what = `${keys.toLocaleString('en')} keys, in ${DISK_SECONDS} s`;
  yield { what, unit: 'MB', ...pair, goal: atMost(1.5) };
}

async function measureTogether<Side>(
  sides: Pair<Side>,
  rounds: number,
  measure: (side: Side) => Promise<number>,
): Promise<Pair<number>> {
  const samples: [number, number][] = [];
  for (let round = 0; round < rounds; round++) {
    samples.push(await Promise.all([measure(sides.ours), measure(sides.base)]));
  }
  return medianPair(
    samples.map(([ours]) => ours),
    samples.map(([, base]) => base),
  );
}

function keyOf(n: number): string {
  return `key:${n % 1000}`;
}

/** The connection closes when the target stops. */
async function writerTo({ port }: Target): Promise<Put> {
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  return (key, value) => client.call(['SET', key, value]);
}

/** Returns the seconds that it actually took. */
async function writeSteadily(put: Put, rate: number, seconds: number): Promise<number> {
  const start = performance.now();
  const until = (second: number) => sleep(Math.max(0, start + 1000 * second - performance.now()));
  for (let n = 0; n < rate * seconds; n++) {
    await until(n / rate);
    await put(keyOf(n), VALUE);
  }
  await until(seconds);
  return (performance.now() - start) / 1000;
}

async function snapshotFinished(port: number): Promise<void> {
  const isFinished = async () =>
    !/(?:in_progress|scheduled):1/.test(await ask(port, 'INFO persistence'));
  await eventually('the snapshot finishes', isFinished, WAIT_MS);
}
