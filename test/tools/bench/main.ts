// `npm run bench`: compares Helios with redis-server, alternating within one run. --only NAME or
// NAME/PART selects one of BENCHMARKS, and --rounds N sets the measurements per server.
// --against VERSION compares with a released version instead. --chart runs the benchmarks of the
// manual's chart, or the one that --only names, and redraws the chart.

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { cpus, loadavg, totalmem } from 'node:os';
import { parseArgs } from 'node:util';
import { BINARY, HAS_REDIS } from '../../harness/redis-server.js';
import { builtRelease, RELEASES } from '../../harness/releases.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { compareBuilds, type Measurement, measureBuild } from './against.js';
import { apps } from './apps.js';
import { bullmq } from './bullmq.js';
import { CHART_BENCHMARKS, updateChart } from './chart.js';
import { commands } from './commands.js';
import { eviction } from './eviction.js';
import type { Bench, Figure } from './figure.js';
import { flush } from './flush.js';
import { growth } from './growth.js';
import { handover } from './handover.js';
import { httpJobs } from './http-jobs.js';
import { jobs } from './jobs.js';
import { diskWrites, idle } from './light-load.js';
import { compileLoad } from './load-client.js';
import { loading } from './loading.js';
import { loginWebhooks } from './login-webhooks.js';
import { mailCosts } from './mail-costs.js';
import { mailHistory } from './mail-history.js';
import { mailLists } from './mail-lists.js';
import { memory } from './memory.js';
import { oneClient } from './one-client.js';
import { publish } from './publish.js';
import { refusals } from './refusals.js';
import { relay } from './relay.js';
import { roundTrips } from './round-trips.js';
import { apiRequests, apiShapes } from './sending-api.js';
import { shapes } from './shapes.js';
import { streams } from './streams.js';
import { submission } from './submission.js';
import { tail } from './tail.js';
import { stopTargets } from './targets.js';
import { testCluster } from './test-cluster.js';
import { freshWrites, platform, reads, throttle, writes } from './throughput.js';
import { tokenExpiry } from './token-expiry.js';
import { workloads } from './workloads.js';

interface Benchmark {
  readonly about: string;
  /** Label of the first column. Default: Helios. */
  readonly measures?: string;
  /** Label of the second column. Default: redis-server. */
  readonly baseline?: string;
  readonly run: (bench: Bench) => AsyncGenerator<Figure>;
  readonly rounds?: number;
}

const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  memory: { about: 'growth of resident memory with data', run: memory },
  shapes: { about: 'application data on one node', run: shapes },
  loading: { about: 'startup time with a snapshot', run: loading },
  flush: {
    about: 'after values of up to 3 MB and FLUSHALL',
    run: flush,
    baseline: 'new process',
  },
  eviction: { about: 'write errors of a full cache', run: eviction },
  reads: { about: 'GET, 50 connections', run: reads },
  writes: { about: 'SET, 50 connections', run: writes },
  'fresh-writes': { about: 'SET in the first 5 s after a start', run: freshWrites },
  'one-client': { about: 'three nodes, one request at a time', run: oneClient },
  apps: { about: 'client libraries at a follower of three', run: apps },
  'round-trips': { about: 'waits between three members', run: roundTrips, baseline: 'target' },
  commands: { about: 'CPU time per command on one node', run: commands },
  workloads: { about: 'scripts and large values on three servers', run: workloads },
  'token-expiry': { about: 'a script that scans 1,000 keys', run: tokenExpiry },
  relay: { about: 'mail through one SMTP node, by its store', run: relay },
  submission: {
    about: 'a connection for each message',
    run: submission,
    baseline: 'Postfix',
  },
  'api-requests': {
    about: "a mail node's CPU time for a request",
    run: apiRequests,
    baseline: 'previous',
  },
  'api-shapes': {
    about: 'what one request of up to 25 MB costs a mail node',
    run: apiShapes,
    baseline: 'budget',
    rounds: 1,
  },
  lists: {
    about: 'cost of the shared logins, domains and suppressions',
    run: mailLists,
    baseline: 'reference',
  },
  history: {
    about: 'cost and search time of the mail history',
    run: mailHistory,
    baseline: 'reference',
  },
  webhooks: { about: '1,000 logins with a webhook', run: loginWebhooks, baseline: 'one login' },
  mail: { about: 'fixed costs of a mail node', run: mailCosts, baseline: '0.4.0' },
  platform: {
    about: 'upper bound for synced writes in Node',
    run: platform,
    measures: 'bare server',
  },
  throttle: { about: 'CL.THROTTLE beside a Lua script, 50 connections', run: throttle },
  refusals: { about: 'a RateLimiter that refuses a flood, on three servers', run: refusals },
  streams: { about: 'XADD and XREADGROUP, 50 connections', run: streams },
  publish: { about: 'PUBLISH to 1,000 subscribers', run: publish },
  handover: { about: 'from RPUSH to the reply of BLPOP', run: handover },
  jobs: { about: 'job queues in batches of 1,000', run: jobs },
  'http-jobs': { about: 'job queues over HTTP', run: httpJobs, baseline: 'RivetQ says' },
  bullmq: { about: 'jobs one by one, on the same nodes', run: bullmq, baseline: 'BullMQ' },
  idle: { about: 'CPU time of three lightly loaded nodes', run: idle, baseline: 'etcd' },
  'disk-writes': { about: 'much data, 10 writes per second', run: diskWrites, rounds: 1 },
  'test-cluster': { about: 'startHelios() with one node', run: testCluster, baseline: 'budget' },
  growth: { about: 'cost of ten times the work', run: growth },
  tail: { about: 'latency of replicated SETs at a fixed rate', run: tail, rounds: 5 },
};
const ROUNDS = 3;
const WIDTHS = [60, 14, 14, 8, 10];

function print(...cells: readonly string[]): void {
  const padded = cells.map((cell, i) =>
    (i === 0 ? cell.padEnd : cell.padStart).call(cell, WIDTHS[i] ?? 0),
  );
  console.log(padded.join(''));
}

function printFigure({ what, unit, ours, base, goal }: Figure): void {
  const figure = (value: number): string =>
    `${value >= 100 ? Math.round(value) : Number(value.toPrecision(3))} ${unit}`;
  const ratio = base === 0 ? '' : (ours / base).toFixed(2);
  const verdict =
    goal === undefined ? [] : [goal.text, goal.met(ours, base) ? '  met' : '  missed'];
  print(what, figure(ours), figure(base), ratio, ...verdict);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      rounds: { type: 'string' },
      against: { type: 'string' },
      chart: { type: 'boolean' },
    },
  });
  const [only, part = null] = values.only?.split('/') ?? [];
  const all = values.chart ? CHART_BENCHMARKS : Object.keys(BENCHMARKS);
  const names = only === undefined ? all : [only];
  if (only !== undefined && !all.includes(only))
    throw new Error(`--only must be one of ${all.join(', ')}`);
  if (values.chart && (part !== null || values.against !== undefined))
    throw new Error('--chart cannot be combined with --against or --only NAME/PART');
  const rounds = values.rounds === undefined ? null : Number(values.rounds);
  if (rounds !== null && !(rounds >= 1)) throw new Error('--rounds must be at least 1');
  if (!HAS_REDIS) throw new Error('needs redis-server (Debian: apt-get install redis)');
  if (values.against !== undefined) return runAgainst(values.against, names, part, rounds);
  const directory = temporaryDirectory();
  try {
    const load = compileLoad(directory);
    printMachine();
    for (const name of names) {
      const {
        about,
        run,
        measures = 'helios',
        baseline = 'redis',
        rounds: usual,
      } = BENCHMARKS[name]!;
      console.log('');
      print(`${name}: ${about}`, measures, baseline, 'ratio', 'goal');
      const figures: Figure[] = [];
      for await (const figure of run({ load, part, rounds: rounds ?? usual ?? ROUNDS })) {
        printFigure(figure);
        figures.push(figure);
        const { what, unit, ours } = figure;
        // With --against, the parent process collects the figures.
        process.send?.({ what, unit, ours } satisfies Measurement);
      }
      await stopTargets();
      if (values.chart) updateChart(name, figures);
    }
  } finally {
    await stopTargets();
    rmSync(directory, { recursive: true });
  }
}

async function runAgainst(
  version: string,
  names: readonly string[],
  part: string | null,
  rounds: number | null,
): Promise<void> {
  const release = RELEASES.find((each) => each === version);
  if (release === undefined) throw new Error(`--against must be one of ${RELEASES.join(', ')}`);
  const released = builtRelease(release);
  printMachine();
  for (const name of names) {
    const { about, rounds: usual = ROUNDS } = BENCHMARKS[name]!;
    const selection = part === null ? name : `${name}/${part}`;
    console.log('');
    print(`${name}: ${about}`, 'this build', release, 'ratio');
    // An old release may lack a feature. The other benchmarks still run.
    try {
      const measure = (checkout: string) => measureBuild(selection, checkout);
      for (const figure of await compareBuilds(released, rounds ?? usual, measure))
        printFigure(figure);
    } catch (error) {
      reportFailure(error);
    }
  }
}

function reportFailure(error: unknown): void {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}

function printMachine(): void {
  const gigabytes = Math.round(totalmem() / 2 ** 30);
  const load = loadavg()[0]!.toFixed(1);
  console.log(`machine: ${cpus().length} x ${cpus()[0]!.model}, ${gigabytes} GiB, load ${load}`);
  const { stdout } = spawnSync(BINARY, ['--version'], { encoding: 'latin1' });
  console.log(`node ${process.version}; ${stdout.trim()}`);
}

try {
  await main();
} catch (error) {
  reportFailure(error);
}
