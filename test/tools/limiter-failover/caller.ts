// One application process of the drill: `caller quota|rest|speed CONNECTION_MODULE...`. It prints a
// line when it begins, and then its CallerReport as JSON.

import { basename, dirname } from 'node:path';
import { NodeRedisStore, RedisJobStore } from '../../../src/client/coordination/exports.js';
import { sleep } from '../../harness/waiting.js';
import { type Check, type Connection, LIMITERS, warnings } from './limiters.js';
import { CALL_INTERVAL_MS, CALLS_PER_PROCESS, QUOTA } from './load.js';

export interface CallerReport {
  readonly figures: readonly { client: string; limiter: string; figure: number }[];
  readonly warnings: readonly string[];
}

const CONCURRENT_CALLERS = 50;
const ROUNDS = 9;
const ROUND_MS = 500;

const [task, ...modules] = process.argv.slice(2);

async function connect(module: string): Promise<Connection & { readonly client: string }> {
  const client = basename(dirname(module));
  const { redis, store } = await import(module);
  const Adapter = client.startsWith('node-redis') ? NodeRedisStore : RedisJobStore;
  return {
    client,
    id: client.replaceAll(' ', '-'),
    store: store ?? new Adapter(redis),
    redis: client === 'ioredis' ? redis : undefined,
  };
}

/** How many calls were allowed. They are sent on schedule, whether or not earlier ones have ended. */
async function countAllowed(check: Check): Promise<number> {
  const start = performance.now();
  const calls: Promise<boolean>[] = [];
  while (calls.length < CALLS_PER_PROCESS) {
    await sleep(Math.max(0, start + calls.length * CALL_INTERVAL_MS - performance.now()));
    calls.push(check('customer'));
  }
  return (await Promise.all(calls)).filter(Boolean).length;
}

/** How many more calls are allowed. */
async function countRest(check: Check): Promise<number> {
  let count = 0;
  while (await check('customer')) count += 1;
  return count;
}

async function checksPerSecond(check: Check): Promise<number> {
  const start = performance.now();
  let count = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < start + ROUND_MS) {
      if (!(await check(`user${count++ % 10_000}`))) throw new Error('a check was refused');
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_CALLERS }, caller));
  return (1000 * count) / (performance.now() - start);
}

/** The limiters take turns, and the first two rounds are a warm-up. */
async function medianSpeeds(checks: readonly Check[]): Promise<number[]> {
  const speeds = checks.map((): number[] => []);
  for (let round = -2; round < ROUNDS; round += 1) {
    for (const [at, check] of checks.entries())
      speeds[at]![Math.max(0, round)] = await checksPerSecond(check);
  }
  return speeds.map((all) => all.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)]!);
}

const subjects = (await Promise.all(modules.map(connect))).flatMap((connection) =>
  Object.entries(LIMITERS).flatMap(([limiter, open]) => {
    const check = open(connection, QUOTA);
    return check === null ? [] : [{ client: connection.client, limiter, check }];
  }),
);
const checks = subjects.map(({ check }) => check);
await Promise.all(checks.map((check) => check('warm-up')));
console.log('begun');
const count = task === 'quota' ? countAllowed : countRest;
const counts = await (task === 'speed' ? medianSpeeds(checks) : Promise.all(checks.map(count)));
const figures = subjects.map(({ client, limiter }, at) => ({
  client,
  limiter,
  figure: counts[at]!,
}));
console.log(JSON.stringify({ figures, warnings } satisfies CallerReport));
process.exit(0);
