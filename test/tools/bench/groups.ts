// `npm run tool -- bench-shards` measures two things with single-node shards.
//
// Scaling: the busiest node's total CPU time for a fixed job workload on one, two and four shards,
// compared with four independent nodes and four redis-servers.
//
// Migration: the maximum latency while half of the slots migrate, for keys that stay and keys that
// move, compared with no migration. Then the throughput of jobs with and without a migration.
//
// Options: --queues N (1024), --rounds N (15), --warm-up N (16), --keys N (500000), and
// --only scaling or --only migration.

import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Cluster as ClusterClient, Redis } from 'ioredis';
import { keySlot, SLOTS } from '../../../src/base/protocol/key-slot.js';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { Cluster } from '../../harness/cluster.js';
import { run } from '../../harness/programs.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import { median } from './figure.js';
import { LatencyProbe } from './latency-probe.js';
import { cpuSeconds, redis, type Target } from './targets.js';

const { values } = parseArgs({
  options: {
    queues: { type: 'string', default: '1024' },
    rounds: { type: 'string', default: '15' },
    'warm-up': { type: 'string', default: '16' },
    keys: { type: 'string', default: '500000' },
    only: { type: 'string' },
  },
});
const QUEUES = Number(values.queues);
const ROUNDS = Number(values.rounds);
/** Warm-up rounds per node. V8 is still optimizing after eight. */
const WARM_UP_ROUNDS = Number(values['warm-up']);
const KEYS = Number(values.keys);
/** Jobs per round. */
const JOBS = 4096;
if (QUEUES < 4 || (JOBS / 4) % QUEUES !== 0) throw new Error('--queues: a power of 2, 4 to 1024');
const QUIET_MS = 5000;
const WORKERS = 64;
const MIGRATIONS = 4;

async function startShards(count: number): Promise<readonly Cluster[]> {
  const groups = await Promise.all(Array.from({ length: count }, () => Cluster.start(1)));
  const [first, ...others] = groups.map(({ ports }) => ports[0]!);
  for (const port of others) await heliosCli(first!, 'shards', 'add', `127.0.0.1:${port}`);
  await heliosCli(first!, 'shards', 'rebalance');
  return groups;
}

async function heliosCli(port: number, ...args: readonly string[]): Promise<void> {
  const program = join(REPOSITORY, 'bin/helios-cli');
  const { code, output } = await run(program, ['--port', String(port), ...args]);
  if (code !== 0) throw new Error(`${args.join(' ')}: ${output}`);
}

function clientOf(groups: readonly Cluster[]): ClusterClient {
  return new ClusterClient(groups.map(({ ports }) => ({ host: '127.0.0.1', port: ports[0]! })));
}

/** Queue names in slot order, spread evenly over the four quarters of the slot range. */
function queueNames(): readonly string[] {
  const quarters: string[][] = [[], [], [], []];
  for (let at = 0; quarters.some((names) => names.length < QUEUES / 4); at++) {
    const names = quarters[Math.floor((4 * keySlot(`queue-${at}`)) / SLOTS)]!;
    if (names.length < QUEUES / 4) names.push(`queue-${at}`);
  }
  return quarters.flat();
}

/** The servers of one setup, with their clients and queues. */
interface Store {
  readonly groups: readonly Pick<Target, 'daemons' | 'ports' | 'stop'>[];
  readonly clients: readonly (Redis | ClusterClient)[];
  readonly queues: readonly JobQueue[];
}

/** Each client gets an equal part of the queues. */
function storeOf(groups: Store['groups'], clients: Store['clients']): Store {
  const stores = clients.map((client) => new RedisJobStore(client));
  const queues = queueNames().map((name, at) => {
    return new JobQueue(stores[Math.floor((at * stores.length) / QUEUES)]!, name);
  });
  return { groups, clients, queues };
}

async function startSharded(count: number): Promise<Store> {
  const groups = await startShards(count);
  return storeOf(groups, [clientOf(groups)]);
}

/** Starts independent nodes. */
async function startIndependent(
  count: number,
  start: () => Promise<Store['groups'][number]> = () => Cluster.start(1),
): Promise<Store> {
  const nodes = await Promise.all(Array.from({ length: count }, start));
  const clients = nodes.map(({ ports }) => new Redis(ports[0]!));
  return storeOf(nodes, clients);
}

/** Adds, leases and acknowledges a fraction of a round's jobs. Returns each node's CPU seconds. */
async function runJobs({ groups, queues }: Store, part = 1): Promise<readonly number[]> {
  const before = groups.map(cpuSeconds);
  await Promise.all(
    queues.map(async (queue) => {
      for (let i = 0; i < (part * JOBS) / QUEUES; i++) {
        await queue.enqueue({ payload: { to: 'ann@example.org' } });
        for (const job of await queue.lease({ max: 1 })) await queue.ack(job);
      }
    }),
  );
  return groups.map((group, at) => cpuSeconds(group) - before[at]!);
}

/** CPU seconds of one shard for its share, and of a single node for the whole workload. */
type Pair = readonly [part: number, whole: number];

/**
 * Runs each shard's share while the others are idle, as if on separate machines, so that they do
 * not compete for cores and caches. Machine speed varies within a second, so the baseline `one`
 * runs the same number of jobs, across all queues, just before each shard.
 */
async function measureInTurn(store: Store, one: Store): Promise<readonly Pair[]> {
  const count = store.groups.length;
  const pairs: Pair[] = [];
  for (let from = 0; from < QUEUES; from += QUEUES / count) {
    const [time = 0] = await runJobs(one, 1 / count);
    const queues = store.queues.slice(from, from + QUEUES / count);
    pairs.push([Math.max(...(await runJobs({ ...store, queues }))), count * time]);
  }
  return pairs;
}

async function measureConcurrently(store: Store, one: Store): Promise<readonly Pair[]> {
  const [whole = 0] = await runJobs(one);
  return (await runJobs(store)).map((time) => [time, whole]);
}

/** Gives each node equal work. They alternate because V8 discards code during long pauses. */
async function warmUp(stores: readonly Store[], rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    for (const store of stores) for (const _ of store.groups) await runJobs(store);
  }
}

/** `what` is the label for a single node in the output. */
async function benchmarkScaling(
  what: string,
  several: readonly Store[],
  one: Store,
): Promise<void> {
  const rows = several.flatMap((store) => [
    { store, how: 'each in turn', run: measureInTurn, rounds: [] as (readonly Pair[])[] },
    { store, how: 'all at once', run: measureConcurrently, rounds: [] },
  ]);
  await warmUp([one, ...several], what === 'node' ? WARM_UP_ROUNDS : 1);
  for (let round = 0; round < ROUNDS; round++) {
    for (const { store, run, rounds } of rows) rounds.push(await run(store, one));
  }
  const whole = median(rows[1]!.rounds.map(([first]) => first![1]));
  console.log(`${JOBS} jobs in ${QUEUES} queues, one ${what}: ${whole.toFixed(2)} s`);
  for (const { store, how, rounds } of rows) {
    const sum = (at: number, side: 0 | 1): number =>
      rounds.reduce((all, pairs) => all + pairs[at]![side], 0);
    const each = store.groups.map((_, at) => (sum(at, 0) / sum(at, 1)).toFixed(2)).sort();
    const which = store.clients.length > 1 ? `separate ${what}s` : 'groups';
    console.log(
      `${each.length} ${which}, ${how}: the busiest needs ${each.at(-1)}, the idlest ${each[0]}`,
    );
  }
  for (const { groups, clients } of [one, ...several]) {
    for (const client of clients) client.disconnect();
    await Promise.all(groups.map((group) => group.stop()));
  }
}

/** Writes keys across the slots until `done` resolves. Returns the maximum latency in ms. */
async function longestWait(client: ClusterClient, done: Promise<unknown>): Promise<number> {
  let isDone = false;
  void done.then(() => {
    isDone = true;
  });
  let longest = 0;
  for (let at = 0; !isDone; at++) {
    const begun = performance.now();
    await client.set(`moved:${at % 1000}`, 'x');
    longest = Math.max(longest, performance.now() - begun);
    await sleep(1);
  }
  return longest;
}

/** Adds, leases and acknowledges jobs in all queues until `done` resolves. */
async function jobsPerSecond({ queues }: Store, done: Promise<unknown>): Promise<number> {
  const begun = performance.now();
  let isDone = false;
  let jobs = 0;
  const work = async (): Promise<void> => {
    while (!isDone) {
      // The odd stride visits every queue, and mixes the shards.
      const queue = queues[(jobs++ * 389) % QUEUES]!;
      await queue.enqueue({ payload: { to: 'ann@example.org' } });
      for (const job of await queue.lease({ max: 1 })) await queue.ack(job);
    }
  };
  const stop = done.finally(() => {
    isDone = true;
  });
  await Promise.all([stop, ...Array.from({ length: WORKERS }, work)]);
  return (1000 * jobs) / (performance.now() - begun);
}

async function benchmarkOverhead(
  store: Store,
  migrate: (round: number) => Promise<void>,
): Promise<void> {
  await jobsPerSecond(store, sleep(3 * QUIET_MS));
  let without = 0;
  let during = 0;
  for (let round = 0; round < MIGRATIONS; round++) {
    without += (await jobsPerSecond(store, sleep(QUIET_MS))) / MIGRATIONS;
    during += (await jobsPerSecond(store, migrate(round))) / MIGRATIONS;
  }
  console.log(`${during.toFixed(0)} jobs per second in a migration, ${without.toFixed(0)} without`);
}

async function benchmarkMigration(): Promise<void> {
  const groups = await startShards(2);
  const [port = 0, to = 0] = groups.map(({ ports }) => ports[0]!);
  await heliosCli(port, 'shards', 'move', `0-${SLOTS - 1}`, `127.0.0.1:${port}`);
  const filler = await RespClient.connect('127.0.0.1', port, 60_000);
  for (let at = 0; at < KEYS; at++) {
    void filler.call(['HSET', `session:${at}`, 'user', `user-${at}`, 'ip', '192.0.2.1']);
    if (at % 10_000 === 0) await filler.call(['PING']);
  }
  await filler.call(['PING']);
  const half = SLOTS / 2;
  const migratingSlots = keySlot('other client') < half ? `${half}-${SLOTS - 1}` : `0-${half - 1}`;
  const other = new LatencyProbe(port);
  const client = clientOf(groups);
  const without = await longestWait(client, sleep(QUIET_MS));
  const quiet = await other.longestWait();
  const begun = performance.now();
  const move = heliosCli(port, 'shards', 'move', migratingSlots, `127.0.0.1:${to}`);
  const during = await longestWait(client, move);
  const seconds = (performance.now() - begun) / 1000;
  const busy = await other.longestWait();
  const moved = await ask(to, 'DBSIZE');
  console.log(`${moved} of ${KEYS} hashes moved in ${seconds.toFixed(1)} s`);
  console.log(`a client whose key stays waits at most ${ms(busy)}, without a move ${ms(quiet)}`);
  console.log(`a client whose keys move waits at most ${ms(during)}, without ${ms(without)}`);
  await other.stop();
  await benchmarkOverhead(storeOf(groups, [client]), (round) =>
    heliosCli(port, 'shards', 'move', migratingSlots, `127.0.0.1:${round % 2 === 0 ? port : to}`),
  );
  client.disconnect();
  await Promise.all(groups.map((group) => group.stop()));
}

function ms(time: number): string {
  return `${time.toFixed(0)} ms`;
}

async function compareScaling(): Promise<void> {
  await benchmarkScaling(
    'node',
    [await startSharded(2), await startSharded(4), await startIndependent(4)],
    await startIndependent(1),
  );
  if (HAS_REDIS) {
    const durable = (): Promise<Target> => redis('--appendonly', 'yes', '--appendfsync', 'always');
    await benchmarkScaling(
      'redis-server',
      [await startIndependent(4, durable)],
      await startIndependent(1, durable),
    );
  }
}

if (values.only !== 'migration') await compareScaling();
if (values.only !== 'scaling') await benchmarkMigration();
process.exit(0);
