// `npm run tool -- abuse`: runs careless and hostile clients against a three-node cluster, and
// measures the latency of well-behaved clients on each node. Options:
// --only TEXT,TEXT: run the cases whose names contain one of the strings.
// --scale N: 0.01 to 1 (default). Smaller values shrink the run and disable the latency limits.

import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Cluster } from '../../harness/cluster.js';
import { isDefinite } from '../../harness/definite-errors.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { raftInfo } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { ABUSES, type Abuse } from './abuses.js';
import { type Observation, withBystanders } from './bystanders.js';
import { AbuseContext } from './context.js';
import { send } from './load-clients.js';

const WAIT_MS_MAX = 1000;
const REDIS_FACTOR = 1.5;
const NAME_WIDTH = 54;

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    scale: { type: 'string', default: '1' },
  },
});
const only = values.only.split(',');
const SCALE = Number(values.scale);
const scaled = (count: number): number => Math.max(1, Math.round(count * SCALE));

/** The latency limit for well-behaved clients, in ms. */
async function latencyLimitOf({ longest, waitMsMax = WAIT_MS_MAX, data }: Abuse): Promise<number> {
  if (longest === undefined || !HAS_REDIS) return waitMsMax;
  const directory = temporaryDirectory();
  const redis = await RedisServer.start(directory);
  for (const fill of data?.(scaled) ?? []) await fill(redis.port);
  const [ms] = await send(redis.port, longest);
  await redis.kill();
  rmSync(directory, { recursive: true });
  return Math.max(waitMsMax, REDIS_FACTOR * ms);
}

/** Describes the case's failures, if any. */
function failuresOf(
  abuse: Abuse,
  context: AbuseContext,
  seen: readonly Observation[],
  limit: number,
): string[] {
  const failures: string[] = [];
  for (const { port, longestMs, longest, errors } of seen) {
    const at = port === context.leader.port ? 'leader' : `follower ${port}`;
    const isLate = SCALE === 1 && longestMs > limit;
    if (isLate) failures.push(`a client of the ${at} waited too long: ${longest}`);
    const mayRefuse = abuse.followerMayRefuse === true && port === context.follower.port;
    const bad = errors.filter((error) => !mayRefuse || !isHarmless(error));
    if (bad.length > 0) failures.push(`${bad.length} errors at the ${at}: ${bad[0]}`);
  }
  return failures;
}

/** A TCP reset counts as a disconnect: closing a socket with an unread command sends one. */
function isHarmless(error: string): boolean {
  return isDefinite(error) || /^(?:cannot connect|connection closed|read ECONNRESET)/.test(error);
}

async function termOf(port: number): Promise<string> {
  return (await raftInfo(port)).raft_term!;
}

/** Runs one case and returns whether it passed. */
async function runCase(abuse: Abuse): Promise<boolean> {
  const limit = await latencyLimitOf(abuse);
  const cluster = await Cluster.start(3);
  const context = new AbuseContext(cluster, await cluster.leader(), SCALE);
  const { leader, followers, notes } = context;
  let seen: Observation[] = [];
  const failures: string[] = [];
  try {
    // A member that is paused while it starts would later hold commands, as starting nodes do.
    await cluster.ready();
    for (const fill of abuse.data?.(scaled) ?? []) await fill(leader.port);
    const term = await termOf(leader.port);
    await abuse.before?.(context);
    const ports = [leader, ...followers].map(({ port }) => port);
    seen = await withBystanders(ports, () => abuse.run(context));
    const now = await termOf(leader.port);
    if (now !== term) failures.push(`the term went from ${term} to ${now}`);
    failures.push(...failuresOf(abuse, context, seen, limit));
  } catch (error) {
    failures.push((error as Error).message);
  } finally {
    context.end();
    await cluster.stop().catch((error: Error) => failures.push(error.message));
  }
  const waits = seen.map(({ longestMs }) => Math.round(longestMs).toFixed(0).padStart(9));
  console.log(`${abuse.name.padEnd(NAME_WIDTH)}${waits.join('')}${limit.toFixed(0).padStart(9)}`);
  for (const note of notes) console.log(`    ${note}`);
  for (const fault of failures) console.log(`    WRONG: ${fault}`);
  return failures.length === 0;
}

console.log('longest wait of a well-behaved client, ms');
const columns = ['leader', 'follower', 'other', 'limit'].map((name) => name.padStart(9));
console.log(`${''.padEnd(NAME_WIDTH)}${columns.join('')}`);
let wrong = 0;
const chosen = ABUSES.filter(({ name }) => only.some((text) => name.includes(text)));
if (chosen.length === 0) {
  const names = ABUSES.map(({ name }) => `  ${name}`).join('\n');
  throw new Error(`--only matches none of these cases:\n${names}`);
}
for (const abuse of chosen) if (!(await runCase(abuse))) wrong++;
console.log(`${chosen.length} rows, ${wrong} wrong`);
process.exit(wrong > 0 ? 1 : 0);
