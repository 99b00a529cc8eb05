// Helios and Redis can start on each other's data directory: redis-server on that of a stopped
// node, and a node on that of redis-server.

import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, memberFlags, startAlone } from '../harness/daemon.js';
import { databaseContents } from '../harness/database-contents.js';
import { freePort } from '../harness/ports.js';
import { atlasd, findStackTrace, hasPrograms, run } from '../harness/programs.js';
import { checkerOf, HAS_FIELD_TIMES, IS_VALKEY, RedisServer } from '../harness/redis-server.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';
import { sampleOf } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';

const CAN_RUN = hasPrograms('redis-server', 'redis-check-aof');
const LIBRARY = `#!lua name=counters
redis.register_function('bump', function(keys) return redis.call('incr', keys[1]) end)`;
/** Deleted after each test. */
let directory = '';
let dataDir = '';
let daemon: Daemon | null = null;
let cluster: Cluster | null = null;

beforeEach(() => {
  directory = temporaryDirectory();
  dataDir = join(directory, 'data');
  mkdirSync(dataDir);
});
afterEach(async () => {
  await daemon?.kill();
  await cluster?.stop();
  daemon = null;
  cluster = null;
  rmSync(directory, { recursive: true, force: true });
});

function connect(port: number): Redis {
  return new Redis(port, '127.0.0.1', { protocol: 2, retryStrategy: () => null });
}

/** Writes every type, small and large encodings, binary names, expiries, and two databases. */
async function fill(client: Redis, withTimes = HAS_FIELD_TIMES): Promise<void> {
  const pipeline = client.pipeline();
  for (let i = 0; i < 30; i++) pipeline.set(`s:${i}`, 'v'.repeat(10 * i));
  pipeline.set('number', '12345').set('bytes', Buffer.from([0, 255, 13, 10, 128]));
  pipeline.set(Buffer.from([1, 200, 13, 10]), 'name of bytes');
  pipeline.set('ttl', 'x', 'EX', 5000).set('px', 'x', 'PX', 987_654);
  pipeline.rpush('list', ...Array.from({ length: 500 }, (_, i) => `item ${i}`));
  pipeline.rpush('short', 'a', 'b').expire('short', 4000);
  for (let i = 0; i < 300; i++) pipeline.hset('hash', `f${i}`, `v${i}`).sadd('set', `m${i}`);
  pipeline.sadd('ints', 1, 2, 3, 1_000_000).hset('h', 'f', 'v').sadd('few', 'x', 'y');
  for (let i = 0; i < 200; i++) pipeline.zadd('zset', i / 3, `m${i}`);
  pipeline.zadd('z', '-inf', 'low', '+inf', 'high', '0.1', 'mid');
  pipeline.xadd('stream', '5-1', 'f', 'v').xgroup('CREATE', 'stream', 'workers', '0');
  pipeline.xclaim('stream', 'workers', 'w', 0, '5-1', 'TIME', 1_700_000_000_000, 'FORCE', 'JUSTID');
  pipeline.pfadd('visitors', 'a', 'b', 'c').geoadd('places', 13.4, 52.5, 'Berlin');
  pipeline.function('LOAD', LIBRARY);
  if (withTimes) pipeline.call('HPEXPIREAT', 'h', '4102444800123', 'FIELDS', '1', 'f');
  pipeline.set('gone', 'x').del('gone').incrby('number', 5).append('s:1', '+');
  pipeline.select(3).set('other', 'database', 'EX', 6000).select(0);
  for (const [error] of (await pipeline.exec()) ?? []) if (error !== null) throw error;
}

async function contents(client: Redis): Promise<Map<string, string>> {
  const all = await databaseContents(client, 0);
  for (const [key, value] of await databaseContents(client, 3)) all.set(`3/${key}`, value);
  await client.select(0);
  all.set('functions', JSON.stringify(await client.function('LIST', 'WITHCODE')));
  return all;
}

async function start(): Promise<Daemon> {
  const started = await startAlone(dataDir);
  daemon = started;
  return started;
}

async function contentsAt(port: number): Promise<Map<string, string>> {
  const client = connect(port);
  try {
    return await contents(client);
  } finally {
    client.disconnect();
  }
}

describe.skipIf(!CAN_RUN)('a stopped node', () => {
  it('leaves a cluster data directory from which redis-server loads the same data', async () => {
    cluster = await Cluster.start(3);
    const client = connect(cluster.ports[1]!);
    // Valkey stores field TTLs in another format, which Helios sends only to Valkey replicas.
    await fill(client, HAS_FIELD_TIMES && !IS_VALKEY);
    await cluster.digests();
    const expected = await contents(client);
    client.disconnect();
    expect(expected.size).toBeGreaterThan(40);
    const [member] = cluster.daemons as [Daemon];
    expect(await member.endWithSnapshot()).toBe(0);
    cpSync(member.dataDir, dataDir, { recursive: true });
    const manifest = join(dataDir, 'appendonlydir/appendonly.aof.manifest');
    expect(readFileSync(manifest, 'latin1')).toMatch(/ type h first [1-9]/);
    const check = await run(checkerOf('aof'), [manifest]);
    expect(check.output).toMatch(/All AOF files and manifest are valid/);
    const oracle = await RedisServer.start(dataDir, '--appendonly', 'yes');
    try {
      expect(await contents(oracle.client)).toEqual(expected);
    } finally {
      await oracle.kill();
    }
  });

  it('leaves a log that redis-check-aof and redis-server accept, even after SIGKILL', async () => {
    const { port } = await start();
    const client = connect(port);
    await client.mset('a', '1', 'b', '2');
    await client.multi().incr('a').select(3).set('c', '3').exec();
    await client.select(0);
    await client.acl('DELUSER', 'login 0 id 1', 'nobody');
    for (const password of ['one', 'two', '']) await client.config('SET', 'requirepass', password);
    client.disconnect();
    await daemon!.kill();
    const manifest = join(dataDir, 'appendonlydir/appendonly.aof.manifest');
    expect((await run(checkerOf('aof'), [manifest])).output).toMatch(/are valid/);
    const oracle = await RedisServer.start(dataDir, '--appendonly', 'yes');
    try {
      expect(await oracle.client.mget('a', 'b')).toEqual(['2', '2']);
      await oracle.client.select(3);
      expect(await oracle.client.get('c')).toBe('3');
    } finally {
      await oracle.kill();
    }
  });
});

describe.skipIf(!CAN_RUN)('a directory of redis-server', () => {
  /** Fills a real server on `dataDir` and stops it. Returns its contents. */
  async function createRedisDirectory(...options: string[]): Promise<Map<string, string>> {
    const oracle = await RedisServer.start(dataDir, ...options);
    try {
      await fill(oracle.client);
      if (options.length === 0) await oracle.client.save();
      return await contents(oracle.client);
    } finally {
      await oracle.kill();
    }
  }

  it.each([
    ['with an append-only file', ['--appendonly', 'yes'], 'appendonlydir.imported'],
    ['with dump.rdb only', [], 'dump.rdb'],
  ])('%s is imported once', async (_, options, kept) => {
    const expected = await createRedisDirectory(...options);
    const { port } = await start();
    expect(daemon!.output).toMatch(/Imported Redis data files/);
    expect(await contentsAt(port)).toEqual(expected);
    expect(await ask(port, 'SET new 1')).toBe('OK');
    expect(await ask(port, 'DEL number')).toBe('1');
    await daemon!.kill();
    await daemon!.start();
    expect(daemon!.output).not.toMatch(/Imported Redis data files/);
    expected.delete('number');
    const now = await contentsAt(port);
    expect(now.get('new')).toBe('string 0 1');
    now.delete('new');
    expect(now).toEqual(expected);
    expect(existsSync(join(dataDir, kept))).toBe(true);
  });

  it.each([
    ['an append-only file', ['--appendonly', 'yes', '--appendfsync', 'always']],
    ['dump.rdb', []],
  ])(
    'is imported with the function libraries in %s, except those that fail to load',
    async (_, options) => {
      const oracle = await RedisServer.start(dataDir, ...options);
      for (const name of ['counters', 'gone', 'queues']) {
        const code = `redis.register_function('${name}', function() return 1 end)`;
        await oracle.client.function('LOAD', `#!lua name=${name}\n${code}`);
      }
      await oracle.client.function('DELETE', 'gone');
      const large = "local t = ('x'):rep(1000):rep(20000)";
      const register = "redis.register_function('large', function() return #t end)";
      await oracle.client.function('LOAD', `#!lua name=large\n${large} ${register}`);
      await oracle.client.set('a', '1');
      if (options.length === 0) await oracle.client.save();
      await oracle.kill();
      const copy = join(directory, 'restored');
      const restored = await run(join(REPOSITORY, 'bin/helios-cli'), [
        'restore',
        '--from',
        dataDir,
        '--data-dir',
        copy,
      ]);
      expect(restored.output).toMatch(
        /^Restored 1 keys at index 1 from .*\nSkipped the function library large: ERR Error reg/,
      );
      const { port } = await start();
      expect(daemon!.output).toMatch(
        /\[WARN\] storage: Skipped function libraries.* \[libraries "large: ERR Error reg/,
      );
      expect(await ask(port, 'FCALL counters 0')).toBe('1');
      expect(await ask(port, 'FCALL queues 0')).toBe('1');
      expect(await ask(port, 'GET a')).toBe('1');
    },
  );

  it('is not imported again if the Helios log is lost: startup fails with E_LOG_LOST', async () => {
    await createRedisDirectory();
    const { port } = await start();
    expect(await ask(port, 'SET new 1')).toBe('OK');
    await daemon!.kill();
    rmSync(join(dataDir, 'appendonlydir'), { recursive: true });
    const { code, stderr } = await atlasd([`-data-dir=${dataDir}`, `-listen=127.0.0.1:${port}`]);
    expect(stderr).toMatch(/E_LOG_LOST/);
    expect(code).toBe(1);
    expect(existsSync(join(dataDir, 'dump.rdb'))).toBe(true);
  });

  it('is imported up to a truncated last command', async () => {
    const log = '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n*3\r\n$3\r\nSET\r\n$1\r\nb';
    writeFileSync(join(dataDir, 'appendonly.aof'), log);
    const { port } = await start();
    expect(daemon!.output).toMatch(/Imported Redis data files .*cutBytes 18/);
    expect(await ask(port, 'DBSIZE')).toBe('1');
  });

  it('is read according to the same file options as in redis-server', async () => {
    const oracle = await RedisServer.start(dataDir, '--dbfilename', 'mail.rdb');
    await oracle.client.set('a', 'saved');
    await oracle.client.save();
    await oracle.kill();
    writeFileSync(join(dataDir, 'appendonly.aof'), '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$3\r\nold\r\n');
    const options = ['--appendonly', 'no', '--dbfilename', 'mail.rdb'];
    daemon = await startAlone(dataDir, options);
    const { port, output } = daemon;
    expect(await ask(port, 'GET a')).toBe('saved');
    expect(output).toMatch(
      /Imported Redis data files .*mail\.rdb.*the command line says appendonly no/,
    );
  });

  const UNUSABLE: [string, string, RegExp][] = [
    ['an unknown command', '*2\r\n$5\r\nXFOO9\r\n$1\r\na\r\n', /E_IMPORT: .*XFOO9/],
    ['a command that fails', '*2\r\n$4\r\nINCR\r\n$1\r\nl\r\n', /E_IMPORT: .*INCR.*WRONGTYPE/],
    [
      'a database number that is too high',
      '*2\r\n$6\r\nSELECT\r\n$2\r\n99\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n',
      /E_IMPORT.*99/,
    ],
    ['damage', '*2\r\n$4\r\nINCR\r\n$1\r\naXX*1\r\n', /E_AOF: .*offset/],
  ];
  it.each(sampleOf(UNUSABLE))(
    'with %s is refused and not changed',
    async (_, commands, expectedError) => {
      const text = `*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$1\r\nx\r\n${commands}`;
      writeFileSync(join(dataDir, 'appendonly.aof'), text, 'latin1');
      const before = readdirSync(dataDir);
      const args = [`-data-dir=${dataDir}`, `-listen=127.0.0.1:${await freePort()}`];
      const { code, stderr } = await atlasd([...args, `-raft-data-dir=${directory}/raft`]);
      expect(stderr).toMatch(expectedError);
      expect(code).toBe(1);
      expect(findStackTrace(stderr)).toBeNull();
      expect(readdirSync(dataDir)).toEqual(before);
    },
  );

  it('is refused by a cluster member, with an error that suggests -raft=false', async () => {
    await createRedisDirectory('--appendonly', 'yes');
    const place = { id: 'node-1', port: await freePort(), raftPort: await freePort(), dataDir };
    const { code, stderr } = await atlasd([
      ...memberFlags(place),
      '-raft-peers=node-2:127.0.0.1:2,node-3:127.0.0.1:3',
    ]);
    expect(code).toBe(1);
    expect(stderr).toMatch(/E_FOREIGN_DATA: .*-raft=false/);
    expect(findStackTrace(stderr)).toBeNull();
  });
});
