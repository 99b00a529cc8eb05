// A redis-server that replicates from a node by PSYNC has the same data after any commands, because
// the node resolves time and randomness before it propagates a write.

import { rmSync } from 'node:fs';
import * as fc from 'fast-check';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseInfo } from '../../src/base/protocol/info-reply.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { databaseContents } from '../harness/database-contents.js';
import { HAS_FIELD_TIMES, HAS_REDIS, RedisServer } from '../harness/redis-server.js';
import { sampled } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';
import type { Command } from './comparison.js';
import { command, integerText, key, someOf, text, writesOfEveryType } from './generators.js';

const SCRIPT = `
  redis.call('SADD', KEYS[1], ARGV[1], ARGV[2])
  redis.call('SPOP', KEYS[1])
  redis.call('SET', KEYS[2], redis.call('TIME')[1], 'PX', 90000000)
  return redis.call('INCRBYFLOAT', KEYS[3], '0.1')`;

/** Keys by type, so that most commands find a value of the right type. */
const [string, set, hash, list, sorted] = ['x', 's', 'h', 'l', 'z'].map((type) =>
  fc.constantFrom(`${type}1`, `${type}2`, 'a'),
) as [typeof key, typeof key, typeof key, typeof key, typeof key];

/** TTLs in ms that expire either at once or long after the test. */
const duration = fc.constantFrom('1', '3', '90000000');
const seconds = fc.constantFrom('0', '90000');
const score = fc.constantFrom('1', '2.5', '-inf', '3e10');
const end = fc.constantFrom('left', 'right');
const stream = fc.constantFrom('s', 't');
const consumer = fc.constantFrom('alice', 'bob');
const id = fc.constantFrom('1-1', '5-5', '9-0', '*', '20-*');
const plainId = fc.constantFrom('0', '1-1', '5-5', '9-0');
const trim = fc.constantFrom<readonly string[]>([], ['maxlen', '~', '3'], ['minid', '=', '5-5']);

const fieldCommands = HAS_FIELD_TIMES
  ? [
      command('hpexpire', hash, duration, 'fields', '2', 'f', 'g'),
      command('hpersist', hash, 'fields', '1', 'f'),
      command('hsetex', hash, 'px', duration, 'fields', '1', 'f', text),
      command('hgetex', hash, 'px', duration, 'fields', '1', 'g'),
      command('hgetdel', hash, 'fields', '1', 'h'),
    ]
  : [];

const generators = [
  ...writesOfEveryType,
  command('sadd', set, 'a', 'b', 'c', 'd', text),
  command('hset', hash, 'f', '1', 'g', text, 'h', '2'),
  command('rpush', list, text, text, '7', '8'),
  command('zadd', sorted, score, 'm', score, 'n', '7', text),
  command('set', string, text, 'px', duration, someOf(1, 'get')),
  command('set', string, text, fc.constantFrom('nx', 'xx', 'keepttl')),
  command('psetex', string, duration, text),
  command('getex', string, fc.constantFrom('px', 'persist'), someOf(1, duration)),
  command('getdel', string),
  command('pexpire', key, duration, someOf(1, 'nx', 'gt')),
  command('expire', key, seconds),
  command('persist', key),
  command('append', string, text),
  command('incrbyfloat', string, fc.constantFrom('0.1', '3.7e2')),
  command('hincrbyfloat', hash, 'f', '0.3'),
  command('cl.throttle', key, '5', '10', '60'),
  command('setrange', string, '3', text),
  command('setbit', string, '9', '1'),
  command('spop', set, someOf(1, '2')),
  command('sinterstore', set, set, key),
  command('zunionstore', sorted, '2', sorted, set),
  command('zincrby', sorted, score, 'm'),
  command('bzpopmin', sorted, sorted, '0.001'),
  command('bzmpop', '0.001', '2', sorted, sorted, 'max', 'count', '2'),
  command('blpop', list, list, '0.001'),
  command('blmpop', '0.001', '2', list, list, end),
  command('blmove', list, list, end, end, '0.001'),
  command('brpoplpush', list, list, '0.001'),
  command('ltrim', list, integerText, integerText),
  command('sort', list, 'alpha', 'store', list),
  command('rename', key, key),
  command('renamenx', key, key),
  command('copy', key, key, 'replace'),
  command('copy', key, key, 'db', '1'),
  command('move', key, '1'),
  command('swapdb', '1', '2'),
  command('eval', SCRIPT, '3', key, key, key, text, text),
  command('xadd', stream, trim, id, 'f', text),
  command('xadd', stream, 'idmp', 'p', consumer, '*', 'f', text),
  command('xcfgset', stream, 'idmp-maxsize', fc.constantFrom('1', '2')),
  command(
    'xreadgroup',
    'group',
    'g',
    consumer,
    'claim',
    '0',
    someOf(1, 'noack'),
    'streams',
    stream,
    '>',
  ),
  command('xtrim', stream, 'maxlen', '~', '2'),
  command('xdel', stream, plainId),
  command('xgroup', 'create', stream, 'g', plainId, 'mkstream'),
  command('xreadgroup', 'group', 'g', consumer, someOf(1, 'noack'), 'streams', stream, '>'),
  command('xreadgroup', 'group', 'g', consumer, 'count', '1', 'streams', stream, '0'),
  command('xclaim', stream, 'g', consumer, '0', plainId, plainId),
  command('xautoclaim', stream, 'g', consumer, '0', '0', 'count', '2'),
  command('xack', stream, 'g', plainId),
  ...fieldCommands,
];

describe.skipIf(!HAS_REDIS)('a redis-server replica of a node', () => {
  const directory = temporaryDirectory();
  const redisDirectory = temporaryDirectory();
  let daemon: Daemon;
  let replica: RedisServer;
  let client: Redis;

  beforeAll(async () => {
    daemon = await startAlone(directory);
    client = new Redis(daemon.port, '127.0.0.1', { protocol: 2 });
    await client.set('before', '1', 'PX', 90_000_000);
    replica = await RedisServer.start(redisDirectory, '--replicaof', `127.0.0.1 ${daemon.port}`);
  });
  afterAll(async () => {
    client.disconnect();
    await Promise.all([daemon.kill(), replica.kill()]);
    for (const each of [directory, redisDirectory]) rmSync(each, { recursive: true });
  });

  async function expectSame(): Promise<void> {
    await eventually('the same data', async () => {
      const [primaryInfo, replicaInfo] = await Promise.all([
        client.info('replication'),
        replica.client.info(),
      ]);
      expect(parseInfo(replicaInfo).slave_repl_offset).toBe(
        parseInfo(primaryInfo).master_repl_offset,
      );
      for (const db of [0, 1, 2]) {
        const replicaContents = await databaseContents(replica.client, db);
        expect(replicaContents).toEqual(await databaseContents(client, db));
      }
      await client.select(0);
    });
  }

  it('has the same data after any commands', async () => {
    const commands = await fc.sample(fc.oneof(...generators), { numRuns: sampled(1500), seed: 7 });
    for (let at = 0; at < commands.length; at += 20) {
      const some = commands.slice(at, at + 20) as Command[];
      const batch = at % 3 === 0 ? client.multi() : client.pipeline();
      for (const [name, ...args] of some) {
        batch.call(name!, ...args.map((arg) => Buffer.from(arg, 'latin1')));
      }
      await batch.exec();
      // Later commands would hide a difference.
      if (at % 100 === 0) await expectSame();
    }
    await expectSame();
  });

  it('gets the same change feeds, through trimming, expiry, swaps and flushes', async () => {
    const fullSyncs = async () => parseInfo(await client.info('stats')).sync_full;
    await expectSame();
    const syncsBefore = await fullSyncs();
    for (const db of [1, 0]) {
      await client.select(db);
      await client.call('FEED', 'CREATE', 'feed', 'PREFIX', '', 'VALUES', 99, 'MAXSIZE', '16kb');
    }
    await client.xgroup('CREATE', 'feed', 'g', '0');
    await client.eval("for i = 1, 900 do redis.call('INCR', 'counted') end", 0);
    const commands = await fc.sample(fc.oneof(...generators), { numRuns: 200, seed: 8 });
    const batch = client.pipeline();
    for (const [name, ...args] of commands) batch.call(name!, ...args);
    await batch.set('brief', 'last', 'PX', 1).exec();
    await replica.client.select(0);
    await eventually('the expiry', async () =>
      String(await replica.client.xrange('feed', '-', '+')).includes('expired,key,brief'),
    );
    await expectSame();
    await client.xreadgroup('GROUP', 'g', 'c', 'COUNT', 2, 'STREAMS', 'feed', '>');
    for (const line of ['SWAPDB 0 1', 'SWAPDB 0 2', 'FLUSHALL', 'SET a 1', 'FEED DELETE feed']) {
      const [name, ...args] = line.split(' ');
      await client.call(name!, ...args);
      await expectSame();
    }
    expect(await fullSyncs()).toBe(syncsBefore);
  });
});
