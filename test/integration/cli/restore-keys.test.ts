// helios-cli restore --match, against running nodes.

// Loaded here, so that compiling it does not count against the first test's timeout.
import '../../../src/cli/restore/restore-keys.js';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import type { Daemon } from '../../harness/daemon.js';
import { addressOf, call, keyIn, ShardNodes, valuesAt } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli, jsonAt } from './run-cli.js';

const nodes = new ShardNodes();
let node: Daemon;
let redis: Redis;
let backups: string;
let tests = 0;

/** A backup begins at the last snapshot, so an unplanned one would hide earlier restore points. */
const start = (name: string): Promise<Daemon> =>
  nodes.start(name, {}, ['-snapshot-min-interval=1h']);

beforeAll(async () => {
  node = await start('single');
  redis = new Redis(node.port, '127.0.0.1');
});
beforeEach(async () => {
  backups = join(nodes.directory, `backups-${tests++}`);
  await redis.flushall();
  await redis.save();
});
afterAll(async () => {
  redis.disconnect();
  await nodes.stop();
});

const backUp = (of = node): Promise<{ backup: string }> => jsonAt(of, 'backup', '--to', backups);
const restoreArgs = (...args: string[]): string[] => [
  'restore',
  '--from',
  backups,
  '--match',
  ...args,
];
const restore = (...args: string[]): Promise<object> => jsonAt(node, ...restoreArgs(...args));
const items = (count: number): string[] =>
  Array.from({ length: count }, (_, n) => String(n).padEnd(1000, 'x'));

/** A time after all earlier writes, and before all later ones. */
async function markTime(): Promise<string> {
  const time = Date.now() + 20;
  await eventually('the time has passed', () => Date.now() > time + 20);
  return new Date(time).toISOString();
}

/** Runs a restore through a proxy. `onRequest` sees each chunk, and returns false to disconnect. */
async function restoreThrough(onRequest: (text: string) => Promise<boolean>, to = node) {
  const proxy = createServer(async (client) => {
    const server = connect(to.port, '127.0.0.1').on('error', () => {});
    server.pipe(client).on('error', () => {});
    try {
      for await (const chunk of client) {
        const staysOpen = await onRequest(String(chunk));
        server.write(chunk);
        if (!staysOpen) break;
      }
    } catch {
      // The CLI has reset the connection.
    }
    server.end().resume();
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void proxy.close());
  return cli(['-p', String((proxy.address() as AddressInfo).port), ...restoreArgs('*')]);
}

it('restores matching keys as of a moment, and keeps later writes unless told otherwise', async () => {
  await redis.mset('ü:1', 'old', 'ü:2', 'old', 'other', 'old');
  const before = await markTime();
  await redis.del('ü:1', 'other');
  await redis.mset('ü:2', 'new', 'ü:3', 'new');
  await backUp();
  const values = (): Promise<unknown> => redis.mget('ü:1', 'ü:2', 'ü:3', 'other');
  const { out } = await at(node, ...restoreArgs('ü:*', '--at', before, '--dry-run', '--replace'));
  expect(out).toMatch(/would restore 2 keys.*missing.*"ü:1".*overwritten\s+"ü:2"$/s);
  expect(await values()).toEqual([null, 'new', 'new', null]);
  expect(await restore('ü:*', '--at', before)).toMatchObject({ restored: 1, kept: 1 });
  expect(await values()).toEqual(['old', 'new', 'new', null]);
  const { error } = await cli(
    ['-p', `${node.port}`, ...restoreArgs('ü:*', '--at', before, '--replace')],
    {},
    true,
  );
  expect(error).toMatch(/^Loading /);
  expect(await values()).toEqual(['old', 'old', 'new', null]);
});

it('restores every type, small or larger than a request, with its database and expiry', async () => {
  const expireAt = Date.now() + 3_600_000;
  const writes = redis.pipeline();
  for (const size of [2, 600]) {
    const some = items(size);
    const pairs = some.flatMap((item, n) => [String(n), item]);
    writes
      .set(`string${size}`, some.join().repeat(3))
      .rpush(`list${size}`, ...some)
      .sadd(`set${size}`, some);
    writes
      .hset(`hash${size}`, ...pairs)
      .zadd(`zset${size}`, ...pairs)
      .pexpireat(`list${size}`, expireAt);
    writes.call('HPEXPIREAT', `hash${size}`, expireAt, 'FIELDS', 1, '1');
    for (const item of some) writes.xadd(`stream${size}`, '*', 'item', item);
  }
  await writes
    .set(Buffer.from([0xff, 0]), 7)
    .set('', 'empty')
    .set('moved', 1)
    .move('moved', 3)
    .exec();
  const digest = await redis.call('DEBUG', 'DIGEST');
  await backUp();
  await redis.flushall();
  await redis.config('SET', 'proto-max-bulk-len', '1mb');
  onTestFinished(async () => void (await redis.config('SET', 'proto-max-bulk-len', '32mb')));
  expect(await restore('*', '--db', '3')).toMatchObject({ restored: 1 });
  expect(await restore('*')).toMatchObject({ restored: 14, kept: 1 });
  expect(await restore('*', '--replace')).toMatchObject({ replaced: 15 });
  expect(await redis.call('DEBUG', 'DIGEST')).toBe(digest);
  for (const size of [2, 600]) {
    expect(await redis.pexpiretime(`list${size}`)).toBe(expireAt);
    expect(await redis.call('HPEXPIRETIME', `hash${size}`, 'FIELDS', 1, '1')).toEqual([expireAt]);
  }
});

it('does not replace a live key with one that has expired since', async () => {
  await redis.set('session', 'old', 'PX', 300);
  const before = await markTime();
  await eventually('the expiry', async () => (await redis.exists('session')) === 0);
  await redis.set('session', 'new');
  await backUp();
  expect(await restore('*', '--at', before, '--replace')).toMatchObject({ restored: 0 });
  expect(await redis.get('session')).toBe('new');
});

it('skips the keys of mail, queues and feeds, whether the backup or the cluster has them', async () => {
  const enqueue = async (prefix: string): Promise<void> => {
    const queue = new JobQueue(new RedisJobStore(redis), 'work', { prefix });
    await queue.enqueue({ payload: 1 });
    queue.close();
  };
  await enqueue('old:');
  const managed = [
    'helios:mail:{q}:history',
    'app:{cluster}:lock:a',
    'new:{work}:dead',
    'new:queues',
    'new-feed',
  ];
  for (const key of [...managed, '{ann}:counts']) await redis.set(key, 'x');
  await redis.call('FEED', 'CREATE', 'old-feed', 'PREFIX', 'watched:');
  await backUp();
  await redis.call('FEED', 'DELETE', 'old-feed');
  await redis.flushall();
  await enqueue('new:');
  await redis.call('FEED', 'CREATE', 'new-feed', 'PREFIX', 'watched:');
  onTestFinished(async () => void (await redis.call('FEED', 'DELETE', 'new-feed')));
  const digest = await redis.call('DEBUG', 'DIGEST');
  const { out } = await at(node, ...restoreArgs('*', '--replace'));
  expect(out).toMatch(/Restored 1 key .*keys skipped: mail, queue/s);
  expect(await redis.del('{ann}:counts')).toBe(1);
  expect(await redis.call('DEBUG', 'DIGEST')).toBe(digest);
});

it('--data-dir fails if the backups end before --at, and leaves the directory usable', async () => {
  await backUp();
  const before = await markTime();
  await redis.set('late', '1');
  const args = ['restore', '--from', backups, '--at', before];
  const restore = () => cli([...args, '--data-dir', `${backups}-early`]);
  expect(await restore()).toMatchObject({
    code: 1,
    error: expect.stringContaining('before --at'),
  });
  expect(await cli([...args, '--data-dir', `${backups}-accepted`, '--accept-older'])).toMatchObject(
    {
      code: 0,
      error: expect.stringContaining('later writes are missing'),
    },
  );
  await backUp();
  expect(await restore()).toMatchObject({ code: 0 });
});

it('points to the data directory if the backups end before --at', async () => {
  await backUp();
  await redis.set('late', '1');
  const before = await markTime();
  await redis.del('late');
  const advice = /before --at.*data directory may have a newer log.*--accept-older/s;
  expect(await at(node, ...restoreArgs('*', '--at', before))).toMatchObject({
    code: 1,
    error: expect.stringMatching(advice),
  });
  expect(await restore('*', '--at', before, '--accept-older')).toMatchObject({ restored: 0 });
  backups = join(nodes.directory, 'single');
  expect(await restore('*', '--at', before)).toMatchObject({ restored: 1 });
  expect(await at(node, ...restoreArgs('*', '--at', '999999999'))).toMatchObject({
    code: 1,
    error: expect.stringMatching(advice),
  });
});

it('restores a time after the last write, if the backup began after that time', async () => {
  await redis.set('old', '1');
  const idle = await markTime();
  await backUp();
  const args = ['restore', '--from', backups, '--at', idle, '--data-dir', `${backups}-idle`];
  expect(await cli(args)).toMatchObject({ code: 0, error: '' });
});

it.each([
  [[]],
  [['--match', '*', '--data-dir', 'x']],
  [['--match', '*', '--alone']],
  [['--data-dir', 'x', '--dry-run']],
])('refuses the options %j', async (options) => {
  expect((await at(node, 'restore', '--from', backups, ...options)).code).toBe(2);
});

it('never shows a partial value or repeats a piece when the connection breaks', async () => {
  await redis.rpush('list', ...items(1500));
  await backUp();
  await redis.del('list');
  const lengths = new Set<number>();
  let pieces = 0;
  const { code } = await restoreThrough(async (text) => {
    lengths.add(await redis.llen('list'));
    return !(text.includes('PEXPIRE') && ++pieces === 2);
  });
  expect([code, ...lengths]).toEqual([0, 0, 1500]);
  const [leftover] = await redis.keys('helios:restore:*');
  expect(await redis.ttl(leftover!)).toBeGreaterThan(0);
});

it('fails if a large value is evicted while it is being assembled', async () => {
  await redis.rpush('list', ...items(1500));
  await backUp();
  await redis.del('list');
  let pieces = 0;
  const { error } = await restoreThrough(async (text) => {
    if (text.includes('RPUSH') && ++pieces === 2) await redis.flushall();
    return true;
  });
  expect(error).toMatch(/cannot restore "list".*evicted/);
  expect(await redis.dbsize()).toBe(0);
});

it.each([1, 600])(
  'keeps a key that a client creates while %i items are being restored',
  async (size) => {
    await redis.rpush('list', ...items(size));
    await backUp();
    await redis.del('list');
    const { out } = await restoreThrough(async (text) => {
      if (/RESTORE|RPUSH/.test(text)) await redis.set('list', 'new');
      return true;
    });
    expect(out).toContain('1 key already in the cluster');
    expect([await redis.get('list'), await redis.dbsize()]).toEqual(['new', 1]);
  },
);

it('follows a slot that migrates during the restore', async () => {
  const [a, b] = await Promise.all([start(`a${tests}`), start(`b${tests}`)]);
  const key = keyIn(0, 99);
  await call(a, ['RPUSH', key, ...items(1500)]);
  await backUp(a);
  await call(a, ['DEL', key]);
  let pieces = 0;
  const { out } = await restoreThrough(async (text) => {
    if (!text.includes('RPUSH') || ++pieces !== 2) return true;
    await jsonAt(a, 'shards', 'add', addressOf(b));
    await jsonAt(a, 'shards', 'move', '0-99', addressOf(b));
    return true;
  }, a);
  expect(out).toContain('Restored 1 key');
  expect(Number(await call(b, ['LLEN', key]))).toBe(1500);
});

it('restores a sharded cluster whose slots and shards have changed since', async () => {
  const [a, b] = await Promise.all([start(`a${tests}`), start(`b${tests}`)]);
  const moving = keyIn(0, 99);
  const staying = keyIn(100, 16_383);
  const restoreAt = async (time: string): Promise<string[]> => {
    await jsonAt(a, ...restoreArgs('*', '--at', time, '--replace'));
    return [...(await valuesAt([a, b], moving)), ...(await valuesAt([a], staying))];
  };
  // Another cluster shares the location.
  await redis.set(moving, 'foreign');
  for (const each of [node, a, b]) await backUp(each);
  await call(a, ['MSET', moving, '1', staying, '1']);
  const unsharded = await markTime();
  await jsonAt(a, 'shards', 'add', addressOf(b), '--allow-cross-slot');
  await jsonAt(a, 'shards', 'move', '0-99', addressOf(b));
  await call(b, ['SET', moving, '2']);
  await call(a, ['SET', staying, '2']);
  const sharded = await markTime();
  await call(a, ['DEL', staying]);
  await call(b, ['DEL', moving]);
  const { backup: ofA } = await backUp(a);
  expect((await at(a, 'log', moving, '--from', backups)).out).toMatch(
    /: MSET .*: SET \S+ 2.*: DEL /s,
  );
  expect(await restoreAt(sharded)).toEqual(['MOVED', '2', '2']);
  expect(await restoreAt(unsharded)).toEqual(['MOVED', '1', '1']);
  expect((await at(a, ...restoreArgs('*', '--at', '5'))).error).toContain('give --at a time');
  expect(await at(a, 'restore', '--from', ofA, '--match', '*')).toMatchObject({
    code: 1,
    out: expect.stringContaining('lacks slots 0-99.'),
  });
  await jsonAt(a, 'shards', 'drain', addressOf(b));
  await jsonAt(a, 'shards', 'remove', addressOf(b));
  expect(await restoreAt(sharded)).toEqual(['2', 'MOVED', '2']);
});
