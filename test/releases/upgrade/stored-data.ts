// Sample data of every type that a release supports, written before an upgrade and checked after.

import { createHash } from 'node:crypto';
import type { Redis } from 'ioredis';
import { databaseContents } from '../../harness/database-contents.js';

/** 2100-01-01. */
const FAR_FUTURE = 4_102_444_800_000;
const SCRIPT = 'return ARGV[1]';
const HASH_ABOVE_LENGTH = 200;

type Command = readonly [name: string, ...args: (string | number | Buffer)[]];

function repeatArgs(count: number, of: (i: number) => (string | number)[]): (string | number)[] {
  return Array.from({ length: count }, (_, i) => of(i)).flat();
}

const COMMON_COMMANDS: readonly Command[] = [
  ['SET', 'greeting', 'Grüße'],
  ['SET', Buffer.from([0, 1, 255]), Buffer.from([0, 10, 13, 255])],
  ['SET', 'session:1', 'x'.repeat(5000), 'PXAT', FAR_FUTURE],
  ['SETRANGE', 'gap', 10, 'end'],
  ['HSET', 'user:1', 'name', 'ann', 'age', '30'],
  ['PEXPIREAT', 'user:1', FAR_FUTURE],
  ['RPUSH', 'list:small', 'a', '1', '-5'],
  ['SADD', 'set:numbers', 1, 2, 300],
  ['SADD', 'set:words', 'a', 'b'],
  ['ZADD', 'zset:small', 1.5, 'a', '-inf', 'b', 3, 'c'],
  ['HSET', 'hash:large', ...repeatArgs(600, (i) => [`field:${i}`, `value:${i}`])],
  ['RPUSH', 'list:large', ...repeatArgs(2000, (i) => [`item ${i}`])],
  ['ZADD', 'zset:large', ...repeatArgs(200, (i) => [i / 3, `m${i}`])],
  ['SADD', 'set:large', ...repeatArgs(600, (i) => [`s${i}`])],
  // The effects of random commands and scripts must survive an upgrade unchanged.
  ['SPOP', 'set:large', 50],
  ['SPOP', 'set:words'],
  ['EVAL', "redis.call('SADD', KEYS[1], redis.call('RANDOMKEY'))", 1, 'set:random'],
  ['EVAL', "redis.call('RPUSH', KEYS[1], unpack(redis.call('KEYS', '*')))", 1, 'list:keys'],
  ['SCRIPT', 'LOAD', SCRIPT],
];
/** Commands that 0.1.0 does not support. */
const COMMANDS_SINCE_0_2_0: readonly Command[] = [
  ['XADD', 'stream', '1-1', 'a', '1'],
  ['XADD', 'stream', '2-1', 'b', '2'],
  ['XGROUP', 'CREATE', 'stream', 'workers', '0'],
  ['XREADGROUP', 'GROUP', 'workers', 'w1', 'COUNT', 1, 'STREAMS', 'stream', '>'],
  ['ACL', 'SETUSER', 'reader', 'on', '>secret', '~user:*', '+get', '+hgetall'],
  ['ACL', 'SETUSER', 'gone', 'on', '>secret', '~*', '+@all'],
  ['ACL', 'SETUSER', 'reader', 'resetpass', '>changed'],
  ['ACL', 'DELUSER', 'gone'],
];

export async function writeSampleData(redis: Redis, isFirstRelease: boolean): Promise<void> {
  await redis.multi().select(3).set('in three', 'yes').select(0).exec();
  for (const [name, ...args] of [
    ...COMMON_COMMANDS,
    ...(isFirstRelease ? [] : COMMANDS_SINCE_0_2_0),
  ]) {
    await redis.call(name, ...args);
  }
}

/**
 * Returns one line per key, except the mail nodes' temporary keys. Long values are replaced by
 * their SHA-256.
 */
export async function readSampleData(redis: Redis): Promise<string[]> {
  const lines: string[] = [];
  for (const db of [0, 3]) {
    for (const [key, text] of await databaseContents(redis, db)) {
      if (/^(?:helios|elemta):/.test(key)) continue;
      const value =
        text.length > HASH_ABOVE_LENGTH ? createHash('sha256').update(text).digest('hex') : text;
      lines.push(JSON.stringify([db, key, value]));
    }
  }
  await redis.select(0);
  return lines.sort();
}

export async function hasScript(redis: Redis): Promise<boolean> {
  const sha = createHash('sha1').update(SCRIPT).digest('hex');
  return String(await redis.call('SCRIPT', 'EXISTS', sha)) === '1';
}
