// The tables of the performance page: what each one measures, and which figures it keeps.

import { BINARY } from '../../harness/redis-server.js';
import { bullmq } from '../bench/bullmq.js';
import { httpJobs } from '../bench/http-jobs.js';
import { relay } from '../bench/relay.js';
import { shapes } from '../bench/shapes.js';
import { SUBMITTED, SUBMITTED_BY_PROXY, submission } from '../bench/submission.js';
import { tail } from '../bench/tail.js';
import { reads, writes } from '../bench/throughput.js';
import { workloads } from '../bench/workloads.js';
import { capture, figureOf, type Measurements, pair, quantity } from './measurements.js';
import { formatNumber, type Table } from './page.js';
import { worstPaths } from './survey-table.js';
import { mailAcrossZones, otherZone, sameZone } from './zone-tables.js';

async function throughput(measure: Measurements): Promise<Table> {
  const figures = [...(await measure.benchmark(writes, 5)), ...(await measure.benchmark(reads, 3))];
  const row = (label: string, what = label) => [
    label,
    ...[1, 16].map((depth) => pair(figureOf(figures, `${what}, pipeline ${depth}`))),
  ];
  return [
    ['per second (Valkey)', 'no pipelining', 'depth 16'],
    row('durable SET, three nodes', 'SET, three nodes (redis: with WAIT 1)'),
    row('SET, one node, fsync every second', 'SET, one node, synced each second'),
    row('GET, one node'),
    row('linearizable GET, leader of three'),
    row('linearizable GET, follower of three'),
  ];
}

async function scripts(measure: Measurements): Promise<Table> {
  const figures = [
    ...(await measure.benchmark(workloads, 3)),
    ...(await measure.benchmark(relay, 3)),
  ];
  const row = (label: string, what: string) => [
    label,
    ...[0, 1].map((offset) => pair(figureOf(figures, what, offset))),
  ];
  return [
    ['Helios (Valkey without WAIT)', 'per second', 'CPU time'],
    row('counter script', 'counter script, pipeline 16'),
    row('script with cjson', 'script with cjson, pipeline 16'),
    row('SET of 100 KB', 'SET of 100 KB, pipeline 1'),
    row('relayed message of 10 KB', 'relayed messages of 10 KB'),
  ];
}

async function latency(measure: Measurements): Promise<Table> {
  const figures = await measure.benchmark(tail, 5);
  return [
    ['p99 SET latency on three nodes', 'Helios (Valkey)'],
    ['each system at half of its maximum throughput', pair(figureOf(figures, 'p99 at half load'))],
    [
      'both systems at the same request rate',
      pair(figureOf(figures, 'p99, both at the half load of the slower server')),
    ],
  ];
}

async function failover(measure: Measurements): Promise<Table> {
  const output = await measure.program('chaos/failover/main', '--kills=20', '--others=20');
  const row = (label: string, event: string) => {
    const [runs, ...times] = capture(
      output,
      `^${event} +(\\d+) times +(\\d+) ms +\\d+ ms +(\\d+) ms`,
    );
    return [label, String(runs), ...times.map((ms) => quantity(ms, 'ms'))];
  };
  return [
    ['event', 'runs', 'median', 'maximum'],
    row("the leader's process is killed", 'SIGKILL'),
    row("the leader's machine is lost, idle cores", 'cut off'),
    row("the leader's machine is lost, busy cores", 'cut off, busy'),
    row('the leader shuts down', 'SIGTERM'),
  ];
}

/** The table that a drill prints. */
async function drill(
  measure: Measurements,
  name: string,
  title: string,
  ...args: string[]
): Promise<Table> {
  const output = await measure.program(`${name}/main`, ...args);
  const [head, ...rows] = (output.match(/^\| .* \|$/gm) ?? []).map((line) =>
    line.slice(2, -2).split(' | '),
  );
  if (head === undefined) throw new Error('the drill did not report a table');
  return [[title, ...head.slice(1)], ...rows];
}

async function memory(measure: Measurements): Promise<Table> {
  const figures = await measure.benchmark(shapes, 1);
  const row = (label: string, shape: string) => [
    label,
    ...[0, 1].map((offset) => pair(figureOf(figures, `${shape}: after a restart`, offset))),
  ];
  return [
    ['Helios (Valkey)', 'after the restart', 'peak'],
    row('200,000 sessions of 1.5 KB', 'sessions'),
    row('400,000 job hashes', 'jobs'),
    row('2 million expiring counters', 'counters'),
    row('2,000 sorted sets of 1,000', 'sorted-sets'),
  ];
}

async function sharding(measure: Measurements): Promise<Table> {
  const output = await measure.program('bench/groups', '--only=scaling');
  const row = (shards: number) => [
    String(shards),
    ...['each in turn', 'all at once']
      .flatMap((how) => capture(output, `^${shards} groups, ${how}: the busiest needs ([\\d.]+),`))
      .map(formatNumber),
  ];
  return [['shards', 'nodes loaded one at a time', 'all nodes loaded at once'], row(2), row(4)];
}

async function rebalancing(measure: Measurements): Promise<Table> {
  const output = await measure.program('bench/groups', '--only=migration', '--keys=200000');
  const [during = 0, without = 0] = capture(
    output,
    '^(\\d+) jobs per second in a migration, (\\d+)',
  );
  const loss = `${Math.round(100 * (1 - during / without))}%`;
  return [
    ['jobs per second without a migration', 'during a migration', 'overhead'],
    [formatNumber(without), formatNumber(during), loss],
  ];
}

async function library(measure: Measurements): Promise<Table> {
  const figures = await measure.benchmark(bullmq, 3);
  const row = (label: string, concurrency: number) => {
    const { ours, base } = figureOf(figures, `jobs at concurrency ${concurrency}, three nodes`);
    return [label, formatNumber(ours / base)];
  };
  return [
    ['jobs library on three nodes', 'throughput relative to BullMQ'],
    row('one job at a time', 1),
    row('ten jobs at a time', 10),
  ];
}

async function http(measure: Measurements): Promise<Table> {
  const figures = await measure.benchmark(httpJobs, 3);
  const steps = ['enqueue', 'lease', 'ack'];
  const row = (label: string, what: string) => [
    label,
    ...steps
      .map((step) => figureOf(figures, `${step}, ${what}`))
      .map(({ ours, unit }) => quantity(ours, unit)),
  ];
  return [
    ['HTTP API on three nodes', ...steps],
    row('jobs per second, one per request', 'one per request'),
    row('jobs per second, in batches of 1,000', 'in batches of 1,000'),
    row('mean latency, one request at a time', 'mean latency'),
    row('the same on a single node', 'mean latency on one node'),
  ];
}

async function mail(measure: Measurements): Promise<Table> {
  const packages = `--packages=${measure.mailPackages()}`;
  const output = await measure.program('mail-programs/main', packages, '--speed');
  const row = (size: string) => [
    size,
    ...capture(output, `^${size}: Helios ([\\d.]+)/s, Postfix ([\\d.]+)/s`).map(formatNumber),
  ];
  const submitted = await measure.benchmark(submission, 5);
  const rates = (what: string): string[] => {
    const { ours, base } = figureOf(submitted, what);
    return [ours, base].map(formatNumber);
  };
  return [
    ['messages per second through one node', 'Helios', 'Postfix'],
    row('1 KB'),
    row('10 MB'),
    ['1 KB, submitted', ...rates(SUBMITTED)],
    ['1 KB, submitted through `helios-proxy`', ...rates(SUBMITTED_BY_PROXY)],
  ];
}

async function limits(measure: Measurements): Promise<Table> {
  const row = async (label: string, ...store: string[]) => {
    const output = await measure.program('bench/policy', ...store, '--rate=200', '--seconds=20');
    const times = capture(output, '^median ([\\d.]+) ms, .* 99 % ([\\d.]+) ms; store ([\\d.]+) ms');
    return [label, ...times.map((ms) => quantity(ms, 'ms'))];
  };
  return [
    ['store', 'median', 'p99', "the store's CPU time"],
    await row('Helios, one node', '--nodes=1', '--warm-up=90'),
    await row('Helios, three nodes', '--nodes=3', '--warm-up=90'),
    await row('Valkey with two replicas', '--reference'),
  ];
}

export const TABLES: Readonly<Record<string, (measure: Measurements) => Promise<Table>>> = {
  'other-zone': otherZone,
  'same-zone': sameZone,
  'zone-mail': mailAcrossZones,
  throughput,
  scripts,
  latency,
  failover,
  clients: (measure) => drill(measure, 'client-failover', 'Helios'),
  'clients-of-valkey': (measure) =>
    drill(measure, 'client-failover', 'Valkey', `--valkey=${BINARY}`),
  limiter: (measure) => drill(measure, 'limiter-failover', 'on Helios'),
  'limiter-on-valkey': (measure) =>
    drill(measure, 'limiter-failover', 'on Valkey', `--valkey=${BINARY}`),
  memory,
  sharding,
  rebalancing,
  library,
  http,
  mail,
  limits,
  'worst-paths': worstPaths,
};
