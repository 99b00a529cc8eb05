// The job queue on a cluster, with workers in processes of their own: the leader is killed, and a
// worker too, while clocks jump. Also runs the example of the manual.

import { type ChildProcess, spawn } from 'node:child_process';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { Cluster } from '../../harness/cluster.js';
import { FAULT_DAEMON, injectFault } from '../../harness/faults.js';
import { blocksOf } from '../../harness/manual.js';
import { eventually } from '../../harness/waiting.js';

const FLOWS = 15;
const CHILDREN = 19;
const JOBS = FLOWS * (CHILDREN + 1);
/** ID prefix of scheduled jobs. */
const TICK_PREFIX = 'tick@';
const TICK_MS = 200;
const HOUR_MS = 3_600_000;

function timeOf(tick: string): number {
  return Date.parse(tick.slice(TICK_PREFIX.length).split(' ', 1)[0]!);
}

let cluster: Cluster;
const processes: ChildProcess[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3, [], { command: FAULT_DAEMON });
});
afterAll(() => cluster.stop());
afterEach(() => {
  for (const child of processes.splice(0)) child.kill('SIGKILL');
});

/** Starts a process that uses Node, and collects the lines that it prints. */
function run(args: readonly string[], lines: string[], env = {}): ChildProcess {
  const stdio = ['ignore', 'pipe', 'inherit'] as const;
  const child = spawn(process.execPath, args, {
    stdio: [...stdio],
    env: { ...process.env, ...env },
  });
  let rest = '';
  child.stdout!.setEncoding('utf8').on('data', (text: string) => {
    const parts = (rest + text).split('\n');
    rest = parts.pop()!;
    lines.push(...parts);
  });
  processes.push(child);
  return child;
}

it('runs each job at least once, and twice only after a lease expires', async () => {
  const leader = await cluster.leader();
  const done: string[] = [];
  const workers = cluster.ports.map((port) =>
    run(['test/integration/cluster/jobs-worker.mjs', `${port}`], done),
  );
  const redis = new Redis(cluster.others(leader)[0]!.port, '127.0.0.1');
  const queue = new JobQueue(new RedisJobStore(redis), 'q', { timeoutMs: 60_000 });
  const job = { payload: 1, attempts: 100 };
  const enqueue = async (): Promise<unknown[]> => {
    const results: Promise<unknown>[] = [];
    for (let family = 0; family < FLOWS; family++) {
      const children = Array.from({ length: CHILDREN }, () => job);
      const id = await queue.enqueue({ ...job, children, keepResult: true });
      results.push(queue.result(id, { waitMs: 100_000 }));
    }
    return Promise.all(results);
  };
  const results = enqueue();
  await eventually('jobs are done', () => done.length > JOBS / 10);
  await injectFault(leader, `clock ${HOUR_MS}`);
  await eventually('more are done', () => done.length > JOBS / 5);
  await leader.kill();
  await eventually('jobs are done without it', () => done.length > JOBS / 3);
  workers[cluster.daemons.indexOf(cluster.others(leader)[1]!)]!.kill('SIGKILL');
  // A second worker is paused for longer than its lease.
  const stopped = workers[cluster.daemons.indexOf(cluster.others(leader)[0]!)]!;
  stopped.kill('SIGSTOP');
  await leader.start();
  await eventually('its jobs are done by others', async () => {
    const { totals } = await queue.admin.stats();
    return totals.expired > 0;
  });
  stopped.kill('SIGCONT');
  expect(await results).toEqual(Array<number>(FLOWS).fill(CHILDREN + 1));
  const { ready, delayed, held, leased, dead, totals } = await queue.admin.stats();
  expect([ready + delayed + held + leased + dead, totals.enqueued]).toEqual([0, JOBS]);
  queue.close();
  redis.disconnect();
  const runs = new Map<string, number[]>();
  for (const line of done) {
    const [id = '', tries] = line.split(' ');
    runs.set(id, [...(runs.get(id) ?? []), Number(tries)]);
  }
  for (const [id, tries] of runs) {
    // The paused worker may be the last to finish.
    const expired = Math.max(...tries);
    expect(tries.length, `${id} was done again, and its lease ran out`).toBeLessThanOrEqual(
      expired + 1,
    );
  }
  expect([...runs.keys()].filter((id) => !id.startsWith(TICK_PREFIX))).toHaveLength(JOBS);
  const now = Date.now();
  await eventually('every scheduled job has run, even those due during the failover', () => {
    const times = done.filter((line) => line.startsWith(TICK_PREFIX)).map(timeOf);
    const until = [...new Set(times)].sort().filter((time) => time <= now);
    const gaps = until.slice(1).map((time, before) => time - until[before]!);
    return until.at(-1)! > now - 2 * TICK_MS && gaps.every((gap) => gap === TICK_MS);
  });
});

/** The manual's examples build on each other, except the last, which needs no store. */
const EXAMPLES = blocksOf('docs/jobs/library.md').filter(({ language }) => language === 'js');

it('runs the examples of the manual', async () => {
  const example = EXAMPLES.slice(0, -1).map(({ code }) => code);
  const lines: string[] = [];
  // The node that was killed may still refuse clients.
  const REDIS_URL = `redis://127.0.0.1:${(await cluster.leader()).port}`;
  run(['--input-type=module', '--eval', example.join('')], lines, { REDIS_URL });
  // Which events and progress values the example sees depends on how fast the jobs are.
  const exampleLines = (): string[] =>
    lines.filter((line) => !/^(?:[\da-f-]{36} [a-z]+|adding)$/.test(line));
  await eventually('it has printed', () => exampleLines().length >= 4);
  expect(exampleLines().sort()).toEqual([
    '6',
    'Mail to ann@example.net, attempt 1',
    'Mail to eva@example.net, attempt 1',
    'report sales stock',
  ]);
  const printed: string[] = [];
  run(['--input-type=module', '--eval', EXAMPLES.at(-1)!.code], printed);
  await eventually('the test has printed', () => printed.length > 0);
  expect(printed).toEqual(['nightly@2030-01-01T02:00:00.000Z']);
});
