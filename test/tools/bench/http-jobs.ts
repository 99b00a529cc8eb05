// `npm run bench -- --only http-jobs`: jobs per second over HTTP on three nodes, compared with
// RivetQ's published figures, and total CPU time per job. The client shares the nodes' cores.

import { Cluster } from '../../harness/cluster.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { type Bench, type Figure, median } from './figure.js';
import { BenchHttpClient } from './http-client.js';
import { cpuSeconds, startHeliosNode, type Target } from './targets.js';

/** Jobs per second that RivetQ claims. */
const RIVETQ_RATES = { enqueue: 2000, lease: 5000, ack: 8000 } as const;
type Step = keyof typeof RIVETQ_RATES;
const STEPS = Object.keys(RIVETQ_RATES) as readonly Step[];

const WARM_UP_ROUNDS = 3;

interface RequestPattern {
  readonly name: string;
  readonly jobs: number;
  /** Jobs per request. */
  readonly size: number;
  /** Concurrent requests. */
  readonly parallel: number;
  readonly goal: number;
}

const PATTERNS: readonly RequestPattern[] = [
  { name: 'in batches of 1,000', jobs: 40_000, size: 1000, parallel: 6, goal: 10 },
  { name: 'one per request', jobs: 6000, size: 1, parallel: 96, goal: 1 },
];

const SEQUENTIAL: RequestPattern = {
  name: 'one at a time',
  jobs: 600,
  size: 1,
  parallel: 1,
  goal: 0,
};

interface Sample {
  readonly rate: number;
  /** Total CPU time per job, in microseconds. */
  readonly cost: number;
}

interface Leased {
  readonly id: string;
  readonly lease_id: string;
}

export async function* httpJobs({ rounds }: Bench): AsyncGenerator<Figure> {
  const cluster = await Cluster.start(3, [FREE_HTTP_PORT]);
  try {
    await cluster.ready();
    for (const pattern of PATTERNS) {
      // V8 compiles the hot functions during the first jobs.
      for (let i = 0; i < WARM_UP_ROUNDS; i++) await measure(pattern, cluster);
      const samples: Record<Step, Sample>[] = [];
      for (let round = 0; round < rounds; round++) samples.push(await measure(pattern, cluster));
      for (const step of STEPS) {
        const ours = median(samples.map((sample) => sample[step].rate));
        const base = RIVETQ_RATES[step];
        const goal = { text: `>= ${pattern.goal * base}`, met: () => ours >= pattern.goal * base };
        yield { what: `${step}, ${pattern.name}`, unit: '/s', ours, base, goal };
        const cost = median(samples.map((sample) => sample[step].cost));
        yield { what: '  CPU time per job', unit: 'us', ours: cost, base: 0 };
      }
    }
    yield* latencies(cluster, 'mean latency');
  } finally {
    await cluster.stop();
  }
  const single = await startHeliosNode('every', {}, FREE_HTTP_PORT);
  for (let i = 0; i < WARM_UP_ROUNDS; i++) await measure(SEQUENTIAL, single);
  yield* latencies(single, 'mean latency on one node');
}

type Nodes = Pick<Target, 'daemons'>;

async function* latencies(nodes: Nodes, what: string): AsyncGenerator<Figure> {
  const samples = await measure(SEQUENTIAL, nodes);
  for (const step of STEPS) {
    yield { what: `${step}, ${what}`, unit: 'ms', ours: 1000 / samples[step].rate, base: 0 };
  }
}

async function measure(pattern: RequestPattern, nodes: Nodes): Promise<Record<Step, Sample>> {
  const { size } = pattern;
  const job = { payload: { to: 'user@example.com', subject: 'Hello' } };
  const leased: Leased[] = [];
  const at = '/v1/queues/bench';
  const enqueue = await timed(pattern, nodes, (client) =>
    size === 1
      ? client.post(`${at}/enqueue`, job)
      : client.post(`${at}/enqueue_batch`, { jobs: Array<object>(size).fill(job) }),
  );
  const lease = await timed(pattern, nodes, async (client) => {
    const { jobs } = (await client.post(`${at}/lease`, { max_jobs: size })) as { jobs: Leased[] };
    leased.push(...jobs);
  });
  if (leased.length !== pattern.jobs)
    throw new Error(`${leased.length} of ${pattern.jobs} were leased`);
  const ack = await timed(pattern, nodes, (client) => {
    const leases = leased.splice(0, size).map(({ id, lease_id }) => ({ job_id: id, lease_id }));
    return size === 1
      ? client.post('/v1/ack', leases[0]!)
      : client.post('/v1/ack_batch', { leases });
  });
  return { enqueue, lease, ack };
}

async function timed(
  { jobs, size, parallel }: RequestPattern,
  nodes: Nodes,
  run: (client: BenchHttpClient) => Promise<unknown>,
): Promise<Sample> {
  const ports = nodes.daemons.map(httpPort);
  let left = jobs;
  const work = async (): Promise<void> => {
    // Each worker sends its requests to the nodes in turn.
    const clients = ports.map((port) => new BenchHttpClient(port));
    for (let turn = left / size; left > 0; turn++) {
      left -= size;
      await run(clients[turn % clients.length]!);
    }
    for (const client of clients) client.close();
  };
  const before = cpuSeconds(nodes);
  const started = performance.now();
  await Promise.all(Array.from({ length: parallel }, work));
  const seconds = (performance.now() - started) / 1000;
  return { rate: jobs / seconds, cost: ((cpuSeconds(nodes) - before) / jobs) * 1e6 };
}
