// Writes and summarizes a log whose results depend on details of `apply`. After the snapshot,
// scripts append random and first elements of collections to the list `choices`, a consumer reads
// three events of a change feed, and `maxmemory` refuses a part of the new sessions.

import { createHash } from 'node:crypto';
import type { Redis } from 'ioredis';
import { FEEDS_LEVEL, featureLevelOf } from '../../../src/base/feature-levels.js';
import type { Release } from '../../harness/releases.js';

export interface ReplaySummary {
  readonly sessions: number;
  /** Checksums of the list and of the feed. */
  readonly choices: string;
  readonly events?: string;
}

const SESSIONS = 20_000;
/** Too long for a packed collection. */
const LONG_TEXT = 'x'.repeat(70);

const FILL = `for i = 1, ARGV[1] do
  local member = i .. ARGV[2]
  redis.call('sadd', KEYS[1], member)
  redis.call('hset', KEYS[2], i, member)
  redis.call('zadd', KEYS[3], i % 7 + 0.1, member)
end`;

const CHOOSE = `local first = redis.call('hkeys', KEYS[2])[1]
redis.call('hdel', KEYS[2], first)
redis.call('rpush', KEYS[4], first, redis.call('spop', KEYS[1]), redis.call('smembers', KEYS[1])[1],
  redis.call('hrandfield', KEYS[2]), redis.call('zrandmember', KEYS[3]),
  redis.call('sscan', KEYS[1], 0)[2][1], redis.call('hscan', KEYS[2], 0)[2][1],
  redis.call('randomkey'), redis.call('scan', 0)[2][1], math.random(1000000))`;

export function hasFeeds(release: Release): boolean {
  return (featureLevelOf(release) ?? 0) >= FEEDS_LEVEL;
}

async function runForEachSize(redis: Redis, script: string): Promise<void> {
  for (const size of [5, 40, 3000]) {
    const keys = [`set:${size}`, `hash:${size}`, `zset:${size}`, 'choices'];
    await redis.eval(script, keys.length, ...keys, size, LONG_TEXT);
  }
}

export async function writeReplayData(redis: Redis, release: Release): Promise<void> {
  if (hasFeeds(release)) {
    await redis.call('FEED', 'CREATE', 'events', 'PREFIX', 'hash:', 'MAXSIZE', '64kb');
    await redis.xgroup('CREATE', 'events', 'readers', '0');
  }
  await runForEachSize(redis, FILL);
  await runForEachSize(redis, CHOOSE);
  await redis.save();
  await runForEachSize(redis, CHOOSE);
  await runForEachSize(redis, CHOOSE);
  if (hasFeeds(release)) {
    await redis.xreadgroup('GROUP', 'readers', 'ann', 'COUNT', 3, 'STREAMS', 'events', '>');
  }
  await redis.config('SET', 'maxmemory-policy', 'noeviction');
  await redis.config('SET', 'maxmemory', '3mb');
  // Before 0.4.0, the leader refuses whole entries.
  for (let first = 0; first < SESSIONS; first += 500) {
    const keys = Array.from({ length: 500 }, (_, at) => `session:${first + at}`);
    await redis.pipeline(keys.map((key) => ['hset', key, 'created', 1, 'data', LONG_TEXT])).exec();
  }
}

function checksumOf(lines: readonly string[]): string {
  return createHash('sha256')
    .update(`${lines.join('\n')}\n`)
    .digest('hex');
}

export async function summarizeReplayData(redis: Redis, release: Release): Promise<ReplaySummary> {
  const sessions = (await redis.keys('session:*')).length;
  const choices = checksumOf(await redis.lrange('choices', 0, -1));
  if (!hasFeeds(release)) return { sessions, choices };
  return {
    sessions,
    choices,
    events: checksumOf((await redis.xrange('events', '-', '+')).flat(2)),
  };
}
