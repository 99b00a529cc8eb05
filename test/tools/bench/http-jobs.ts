// `npm run bench -- --only http-jobs`: jobs per second over HTTP on three nodes, compared with
// RivetQ's published figures, and total CPU time per job. The client shares the nodes' cores.

import { Agent, request } from 'node:http';
import { Cluster } from '../../harness/cluster.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { type Bench, type Figure, median } from './figure.js';
import { cpuSeconds } from './targets.js';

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
  const agent = new Agent({ keepAlive: true, maxSockets: 32 });
  try {
    await cluster.ready();
    const post = roundRobinPost(cluster.daemons.map(httpPort), agent);
    for (const pattern of PATTERNS) {
      // V8 compiles the hot functions during the first jobs.
      for (let i = 0; i < WARM_UP_ROUNDS; i++) await measure(pattern, post, cluster);
      const samples: Record<Step, Sample>[] = [];
      for (let round = 0; round < rounds; round++)
        samples.push(await measure(pattern, post, cluster));
      for (const step of STEPS) {
        const ours = median(samples.map((sample) => sample[step].rate));
        const base = RIVETQ_RATES[step];
        const goal = { text: `>= ${pattern.goal * base}`, met: () => ours >= pattern.goal * base };
        yield { what: `${step}, ${pattern.name}`, unit: '/s', ours, base, goal };
        const cost = median(samples.map((sample) => sample[step].cost));
        yield { what: '  CPU time per job', unit: 'us', ours: cost, base: 0 };
      }
    }
    const sequential = await measure(SEQUENTIAL, post, cluster);
    for (const step of STEPS) {
      const ours = 1000 / sequential[step].rate;
      yield { what: `${step}, mean latency`, unit: 'ms', ours, base: 0 };
    }
  } finally {
    agent.destroy();
    await cluster.stop();
  }
}

type Nodes = Pick<Cluster, 'daemons'>;
type Post = (path: string, body: object) => Promise<unknown>;

/** Sends requests to the nodes in turn. */
function roundRobinPost(ports: readonly number[], agent: Agent): Post {
  let turn = 0;
  return (path, body) =>
    new Promise((resolve, reject) => {
      const port = ports[turn++ % ports.length]!;
      const sent = request({ port, host: '127.0.0.1', path, method: 'POST', agent }, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => {
          text += chunk;
        });
        response.on('end', () => {
          if (response.statusCode === 200) resolve(JSON.parse(text));
          else reject(new Error(`${path}: ${response.statusCode} ${text}`));
        });
      });
      sent.on('error', reject).end(JSON.stringify(body));
    });
}

async function measure(
  pattern: RequestPattern,
  post: Post,
  nodes: Nodes,
): Promise<Record<Step, Sample>> {
  const { size } = pattern;
  const job = { payload: { to: 'user@example.com', subject: 'Hello' } };
  const leased: Leased[] = [];
  const at = '/v1/queues/bench';
  const enqueue = await timed(pattern, nodes, () =>
    size === 1
      ? post(`${at}/enqueue`, job)
      : post(`${at}/enqueue_batch`, { jobs: Array<object>(size).fill(job) }),
  );
  const lease = await timed(pattern, nodes, async () => {
    const { jobs } = (await post(`${at}/lease`, { max_jobs: size })) as { jobs: Leased[] };
    leased.push(...jobs);
  });
  if (leased.length !== pattern.jobs)
    throw new Error(`${leased.length} of ${pattern.jobs} were leased`);
  const ack = await timed(pattern, nodes, () => {
    const leases = leased.splice(0, size).map(({ id, lease_id }) => ({ job_id: id, lease_id }));
    return size === 1 ? post('/v1/ack', leases[0]!) : post('/v1/ack_batch', { leases });
  });
  return { enqueue, lease, ack };
}

async function timed(
  { jobs, size, parallel }: RequestPattern,
  nodes: Nodes,
  run: () => Promise<unknown>,
): Promise<Sample> {
  let left = jobs;
  const work = async (): Promise<void> => {
    while (left > 0) {
      left -= size;
      await run();
    }
  };
  const before = cpuSeconds(nodes);
  const started = performance.now();
  await Promise.all(Array.from({ length: parallel }, work));
  const seconds = (performance.now() - started) / 1000;
  return { rate: jobs / seconds, cost: ((cpuSeconds(nodes) - before) / jobs) * 1e6 };
}
