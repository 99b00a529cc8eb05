// KEYRULES: who may declare what, which keys are reserved, the report, and how the rules reach
// other shards and a restored store.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { KEY_RULES_LEVEL } from '../../../src/base/feature-levels.js';
import { isDeclaredByDefault, needsOperator } from '../../../src/base/protocol/key-declarations.js';
import { markerScript } from '../../../src/base/protocol/marker-scripts.js';
import type { KeyMemoryReport, KeyRulesReport } from '../../../src/base/reports/inspection.js';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { Locks } from '../../../src/client/coordination/locks.js';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { RateLimiter } from '../../../src/client/limits/rate-limiter.js';
import { aclFile } from '../../../src/deploy/init/templates.js';
import { nodeDeclarations } from '../../../src/mail/keys.js';
import { startNode, testYaml } from '../../e2e/smtp/node.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import { ask } from '../../harness/resp-client.js';
import { keyIn } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, cli } from '../cli/run-cli.js';

const COMMANDS = '+@all -@admin -@dangerous +info';
const SECRET = 'ab'.repeat(32);

let daemon: Daemon;

beforeAll(async () => {
  daemon = await startAlone(temporaryDirectory(), []);
});
afterAll(() => daemon.kill());

async function startOwn(directory = temporaryDirectory(), flags: string[] = []): Promise<Daemon> {
  const node = await startAlone(directory, flags);
  onTestFinished(async () => void (await node.kill()));
  return node;
}

async function userWith(username: string, patterns: string): Promise<Redis> {
  await ask(daemon.port, `ACL SETUSER ${username} on >pw ${patterns} ${COMMANDS}`);
  const redis = new Redis({ host: '127.0.0.1', port: daemon.port, username, password: 'pw' });
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function declaredAt({ port }: Daemon, prefix = ''): Promise<string[]> {
  const { rules } = JSON.parse(await ask(port, 'KEYRULES LIST')) as KeyRulesReport;
  return rules
    .filter(({ source, name }) => source === 'declared' && name.startsWith(prefix))
    .map(({ kind, name }) => `${kind} ${name}`)
    .sort();
}

it('an application may name a key proxy-key, until the key is declared as reserved', async () => {
  const app = await userWith('app', '~*');
  await app.set('tenant:42:proxy-key', SECRET);
  expect(await app.get('tenant:42:proxy-key')).toBe(SECRET);
  await ask(daemon.port, 'KEYRULES DECLARE RESERVED tenant:42:proxy-key');
  await expect(app.get('tenant:42:proxy-key')).rejects.toThrow('NOPERM');
  expect(await at(daemon, 'key-rules', 'forget', 'tenant:42:proxy-key')).toMatchObject({ code: 0 });
  expect(await app.del('tenant:42:proxy-key')).toBe(1);
  await expect(app.set('helios:mail:proxy-key', SECRET)).rejects.toThrow('NOPERM');
});

it('the secrets of a mail program that declares nothing stay reserved', async () => {
  const app = await userWith('app', '~*');
  const mail = await userWith('old', '~old:*');
  const keys = ['old:proxy-key', 'old:{cluster}:reports:proxy-key', 'old:{cluster}:lists:sealed'];
  await ask(daemon.port, 'ACL SETUSER app +sort');
  await app.rpush('names', 'old');
  await mail.script('LOAD', markerScript(0, 'old:{cluster}:lists:states', 'overrides'));
  for (const key of keys) {
    await mail.set(key, SECRET);
    await expect(app.get(key)).rejects.toThrow('NOPERM');
    await expect(app.del(key)).rejects.toThrow('NOPERM');
    await expect(app.eval(`return redis.call('GET', '${key}')`, 0)).rejects.toThrow('ACL');
    expect(await mail.get(key)).toBe(SECRET);
  }
  expect(await app.sort('names', 'BY', 'nosort', 'GET', '*:proxy-key')).toEqual([null]);
});

it('a user declares only what it may write, and reserves only what its patterns name', async () => {
  const shop = await userWith('shop', '~shop:* %R~report:* ~single');
  const app = await userWith('app', '~*');
  const declare = (redis: Redis, words: string) =>
    redis.call('KEYRULES', 'DECLARE', ...words.split(' '));
  for (const words of ['KEPT sho', 'KEPT report:', 'COUNTERS single', 'KEPT x: KEPT shop:a']) {
    await expect(declare(shop, words)).rejects.toThrow('NOPERM');
  }
  await expect(declare(app, 'RESERVED shop:proxy-key')).rejects.toThrow('NOPERM');
  await expect(declare(shop, 'KEPT shop:*')).rejects.toThrow('not a pattern');
  await expect(declare(shop, 'KEEP shop:')).rejects.toThrow('syntax error');
  await expect(shop.call('KEYRULES', 'FORGET', 'shop:a')).rejects.toThrow('NOPERM');
  expect(await ask(daemon.port, 'CONFIG SET helios-key-rules []')).toContain('Unknown option');
  expect(await declare(shop, 'KEPT-KEY single RESERVED shop:proxy-key KEPT shop:a')).toBe(2);
  const expected = ['kept shop:a', 'kept-key single', 'reserved shop:proxy-key'];
  expect(await declaredAt(daemon, 's')).toEqual(expected);
});

it('a declaration needs a write command, in the selector and the database of its pattern', async () => {
  const declare = async (name: string, rights: string, db = 0): Promise<unknown> => {
    await ask(daemon.port, `ACL SETUSER ${name} on >pw ${rights}`);
    const login = { username: name, password: 'pw', db, enableReadyCheck: false };
    const redis = new Redis({ port: daemon.port, ...login });
    onTestFinished(() => redis.disconnect());
    return redis.call('KEYRULES', 'DECLARE', 'KEPT', `${name}:`).catch(String);
  };
  const basics = '+@scripting +@connection';
  const refused = expect.stringContaining('NOPERM');
  expect(await declare('reader', '~* +@all -@write')).toEqual(refused);
  expect(await declare('flusher', `~* ${basics} +flushdb`)).toEqual(refused);
  expect(await declare('split', `~* ${basics} (~other:* +set)`)).toEqual(refused);
  expect(await declare('blog', '~* +@all db=1')).toEqual(refused);
  expect(await declare('blog', '', 1)).toBe(1);
  expect(await declare('counter', `${basics} (%W~counter:* +incr)`)).toBe(1);
});

it('only an operator can exempt or hide keys that are not named as in the libraries', async () => {
  const user = await userWith('wide', '~wide:*');
  for (const kind of ['QUEUE', 'QUEUE-KEY', 'LIMITS', 'RESERVED']) {
    await expect(user.call('KEYRULES', 'DECLARE', kind, 'wide:')).rejects.toThrow('NOPERM');
  }
  await ask(daemon.port, 'ACL SETUSER wide +keyrules|forget');
  expect(await user.call('KEYRULES', 'DECLARE', 'QUEUE', 'wide:')).toBe(1);
});

it('logs hide what follows a reserved key', async () => {
  await ask(daemon.port, 'KEYRULES DECLARE RESERVED vault');
  await ask(daemon.port, 'CONFIG SET slowlog-log-slower-than 0');
  await ask(daemon.port, 'MSET open shown vault hidden');
  expect(await ask(daemon.port, 'SLOWLOG GET 1')).toContain('shown,vault,(redacted)');
});

it('the libraries declare their own prefix, and report a refusal', async () => {
  await userWith('lib', '~lib:{a}:* ~lib:queues ~lib:{cluster}:lock:* ~lib:{cluster}:tokens');
  const warnings: string[] = [];
  const onWarning = (message: string): void => void warnings.push(message);
  const store = await connectStore(`redis://lib:pw@127.0.0.1:${daemon.port}`, { onWarning });
  onTestFinished(() => store.close());
  await new JobQueue(store, 'a', { prefix: 'lib:' }).enqueue({ payload: 1 });
  expect(await declaredAt(daemon, 'lib:')).toEqual(['queue lib:{a}:', 'queue-key lib:queues']);
  expect(warnings).toEqual([]);
  expect(await new Locks(store, 'lib:').acquire('a', 60_000)).not.toBeNull();
  expect(warnings).toEqual([expect.stringContaining('refused to protect the keys lib:{cluster}:')]);
});

it('a user who may write only some rate limiters declares each of them', async () => {
  const store = new RedisJobStore(
    await userWith('few', '~few:limits:{login}:* ~few:limits:{api}:*'),
  );
  const limit = { max: 1, perMs: 60_000, prefix: 'few:' };
  for (const name of ['login', 'api']) {
    await new RateLimiter(store, name, limit).take('ann');
    await expect.poll(() => declaredAt(daemon, 'few:')).toContain(`limits few:limits:{${name}}:`);
  }
});

it('a warning about queues does not hide one about rate limits', async () => {
  await ask(daemon.port, 'ACL SETUSER mute on >pw ~mute:* +@all -keyrules');
  const warnings: string[] = [];
  const onWarning = (message: string): void => void warnings.push(message);
  const store = await connectStore(`redis://mute:pw@127.0.0.1:${daemon.port}`, { onWarning });
  onTestFinished(() => store.close());
  for (const name of ['a', 'b']) {
    await new JobQueue(store, name, { prefix: 'mute:' }).enqueue({ payload: 1 });
  }
  await new RateLimiter(store, 'login', { max: 1, perMs: 60_000, prefix: 'mute:' }).take('ann');
  await expect.poll(() => warnings.join()).toContain('mute:limits:{login}:');
  expect(warnings.join()).not.toContain('mute:{b}:');
});

it("a mail node with the manual's ACL declares its namespace; the default needs no rows", async () => {
  await userWith('smtp', '~acme:* ~elemta:ratelimit:*');
  const app = await userWith('app', '~*');
  await app.set('acme:proxy-key', SECRET);
  const node = await startNode({
    id: 'mx',
    storeUrl: `valkey://smtp:pw@127.0.0.1:${daemon.port}`,
    nextHopPort: 1,
    yaml: testYaml({ store: '{ namespace: "acme:" }' }),
  });
  onTestFinished(() => node.stop());
  const expected = ['reserved acme:proxy-key', 'queue acme:{q}:', 'counters acme:grey:'];
  await expect.poll(() => declaredAt(daemon, 'acme:')).toEqual(expect.arrayContaining(expected));
  // The node deletes the key that another user has planted.
  await expect.poll(() => ask(daemon.port, 'EXISTS acme:proxy-key')).toBe('0');
  const refused = nodeDeclarations('acme:', 'acme-limits:').filter(needsOperator);
  expect(refused).toEqual([]);
  const uncovered = nodeDeclarations('helios:mail:', 'elemta:ratelimit:').filter(
    (own) => !isDeclaredByDefault(own),
  );
  expect(uncovered).toEqual([]);
});

it("init's mail user may declare every key of another namespace that its patterns cover", async () => {
  const [, line] = aclFile({ default: 'unused', smtp: 'pw' }).split('\n');
  await ask(daemon.port, line!.replace('user smtp', 'ACL SETUSER deployed'));
  const redis = new Redis({ port: daemon.port, username: 'deployed', password: 'pw' });
  onTestFinished(() => redis.disconnect());
  const declarations = nodeDeclarations('helios:mail:two:', 'elemta:ratelimit:two:');
  await redis.call('KEYRULES', 'DECLARE', ...declarations.flat());
  expect(await declaredAt(daemon, 'helios:mail:two:')).toContain('queue helios:mail:two:{q}:');
});

it('helios-cli shows rules that match nothing or are hidden, and refuses a pattern', async () => {
  const node = await startOwn();
  await ask(node.port, 'CONFIG SET maxmemory 10mb maxmemory-policy allkeys-lru');
  await ask(node.port, 'MSET page:1 a img:big:1 b order:1 c helios:mail:grey:1 d');
  await ask(node.port, 'HSET x:{mail}:counts enqueued 1');
  const cache = 'page: pgae: img: helios:jobs:x x: helios:mail:grey:';
  const { out } = await at(node, 'key-rules', 'set', '--cache', cache, '--kept', 'img:big:');
  const lines = out.split('\n').map((line) =>
    line
      .replace(/\s+/g, ' ')
      .replace(/ \d+ B/, '')
      .trim(),
  );
  expect(lines.slice(1).filter(Boolean)).toEqual([
    'page: cache setting 1 1',
    'pgae: cache setting 0 0 matches no key',
    'img: cache setting 0 0 hidden by other rules',
    'helios:jobs:x cache setting 0 0 hidden by other rules',
    'x: cache setting 0 0 hidden by other rules',
    'helios:mail:grey: cache setting 1 1',
    'img:big: kept setting 1 0',
    '(undeclared library keys) kept undeclared 1 0',
    '(all other keys) kept none 1 0',
    'Above 10 MB, the policy allkeys-lru evicts keys.',
  ]);
  expect(await at(node, 'key-rules', 'set', '--cache', 'page:*')).toMatchObject({
    code: 1,
    error: expect.stringContaining('not a plain prefix'),
  });
});

it('helios-cli shows a cache rule that maxmemory or its policy leaves without effect', async () => {
  const node = await startOwn(temporaryDirectory(), ['-cache-prefixes=page:,temp:']);
  await ask(node.port, 'SET page:1 a');
  await ask(node.port, 'SET temp:1 a EX 3600');
  const idleRules = async (maxmemory: string, policy: string): Promise<string[]> => {
    await ask(node.port, `CONFIG SET maxmemory ${maxmemory} maxmemory-policy ${policy}`);
    const { out } = await at(node, 'key-rules', 'list');
    return out.match(/^\w+:(?= +inactive .*not evicted)/gm) ?? [];
  };
  expect(await idleRules('0', 'allkeys-lru')).toEqual(['page:', 'temp:']);
  expect(await idleRules('10mb', 'noeviction')).toEqual(['page:', 'temp:']);
  expect(await idleRules('10mb', 'volatile-lru')).toEqual(['page:']);
  expect(await idleRules('10mb', 'allkeys-lru')).toEqual([]);
});

it('helios-cli calls no key a cache that the policy cannot evict', async () => {
  const node = await startOwn();
  await ask(node.port, 'SET order:1 a');
  await ask(node.port, 'SET page:1 a EX 3600');
  const listing = async (policy: string): Promise<string> => {
    await ask(node.port, `CONFIG SET maxmemory 10mb maxmemory-policy ${policy}`);
    return (await at(node, 'key-rules', 'list')).out.replace(/\s+/g, ' ');
  };
  expect(await listing('noeviction')).toMatch(/keys\) kept none 2 0 .* policy is noeviction/);
  expect(await listing('volatile-lru')).toMatch(/keys\) partly cache none 2 1 .* have a TTL/);
  expect(await listing('allkeys-lfu')).toMatch(/keys\) cache none 2 2 .* allkeys-lfu/);
});

it("rules on an application's keys hide them from neither a restore nor the dashboard", async () => {
  const backups = temporaryDirectory();
  const node = await startOwn();
  const rules = 'KEPT order: KEPT-KEY plan QUEUE bull:{mail}: QUEUE own:{a}: QUEUE-KEY own:queues';
  await ask(node.port, `KEYRULES DECLARE ${rules} RESERVED vault`);
  await ask(
    node.port,
    'MSET order:1 a plan b bull:{mail}:1 c own:{a}:job:1 d own:queues e vault f',
  );
  await ask(node.port, 'HSET own:{a}:counts enqueued 1');
  const { largest } = JSON.parse(await ask(node.port, 'RAFT.USAGE MEMORY')) as KeyMemoryReport;
  const editable = largest.filter(({ read_only }) => !read_only).map(({ key }) => key);
  expect(editable.sort()).toEqual(['bull:{mail}:1', 'order:1', 'plan']);

  expect(await at(node, 'backup', 'create', '--to', backups)).toMatchObject({ code: 0 });
  const other = await startOwn();
  expect(await at(other, 'restore', '--from', backups, '--match', '*')).toMatchObject({ code: 0 });
  expect((await ask(other.port, 'KEYS *')).split(',').sort()).toEqual(editable);
});

it('rules from any shard hold on all shards, and for migrated keys', async () => {
  const nodes = [await startOwn(), await startOwn()] as const;
  const [first, second] = nodes;
  const tags = [keyIn(0, 100), keyIn(16_000, 16_383)];
  await ask(first.port, 'CONFIG SET cache-prefixes cache: maxmemory-policy allkeys-random');
  for (const tag of tags) await ask(first.port, `MSET cache:{${tag}} 1 cache:q:{${tag}} 1`);
  await at(first, 'shards', 'add', `127.0.0.1:${second.port}`);
  expect(await at(first, 'shards', 'rebalance')).toMatchObject({ code: 0 });
  await eventually('the second shard has declared', async () =>
    /^[01]$/.test(await ask(second.port, 'KEYRULES DECLARE KEPT cache:q:')),
  );
  await ask(first.port, 'CONFIG SET maxmemory 1');
  for (const { port } of nodes) {
    await expect.poll(() => ask(port, 'KEYS *')).toMatch(/^cache:q:\{[^,]+\}$/);
  }
  const { rules } = JSON.parse(await ask(first.port, 'KEYRULES LIST')) as KeyRulesReport;
  expect(rules.find(({ name }) => name === 'cache:q:')?.keys).toBe(2);
});

it('the queues and secrets of a backup from before key rules get rules when it is restored', async () => {
  const old = new LoneMachine();
  old.raise(KEY_RULES_LEVEL - 1);
  old.write('HSET', 'a:{mail}:counts', 'enqueued', '1');
  old.write('MSET', 'a:{cluster}:leader', 'x', 'a:proxy-key', SECRET, 'b:proxy-key', 'mine');
  const backup = join(temporaryDirectory(), 'dump.rdb');
  writeFileSync(backup, old.beginSnapshot()().file);
  const directory = join(temporaryDirectory(), 'new');
  expect(await cli(['restore', '--from', backup, '--data-dir', directory])).toMatchObject({
    code: 0,
  });
  const restored = await startOwn(directory);
  await expect
    .poll(() => declaredAt(restored))
    .toEqual(['queue a:{cluster}:', 'queue a:{mail}:', 'reserved a:proxy-key']);
});

it('a restored backup has the rules', async () => {
  const backups = temporaryDirectory();
  const directory = join(temporaryDirectory(), 'new');
  const node = await startOwn();
  await ask(node.port, 'CONFIG SET cache-prefixes cache:');
  await ask(node.port, 'KEYRULES DECLARE RESERVED m:proxy-key');
  expect(await at(node, 'backup', 'create', '--to', backups)).toMatchObject({ code: 0 });
  const restore = await cli(['restore', '--from', backups, '--data-dir', directory]);
  expect(restore).toMatchObject({ code: 0 });
  const restored = await startOwn(directory);
  expect(await declaredAt(restored)).toEqual(['reserved m:proxy-key']);
  expect(await ask(restored.port, 'CONFIG GET cache-prefixes')).toContain('cache:');
});
