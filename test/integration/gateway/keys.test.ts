// The routes of the key browser and of the activity view, on one node.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type {
  CpuReport,
  KeyMemoryReport,
  KeySearchPage,
  SlowlogReport,
  ValuePage,
} from '../../../src/base/reports/inspection.js';
import { DataClient } from '../../../src/gateway/data-client.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { measureShard } from '../../../src/store/server/inspect/key-scan.js';
import { Profiler } from '../../../src/store/server/inspect/profiler.js';
import { Viewer } from '../../../src/store/server/inspect/viewer.js';
import { eventually } from '../../harness/waiting.js';
import { type Headers, startGateway, type TestGateway } from './test-gateway.js';

let gateway: TestGateway;
let data: DataClient;
let restricted: Headers;

beforeEach(async () => {
  gateway = await startGateway();
  restricted = gateway.user('ann', '+@all', '~app:*', '%R~shared:*', '%W~secret:*', 'db=0');
  data = connect('default');
});
afterEach(() => gateway.close());

function connect(name: string): DataClient {
  const user = gateway.group.machine.users.find(name)!;
  return new DataClient(gateway.server, '127.0.0.1:1', { user, givenHash: '' });
}

function viewerOf(name: string): Viewer {
  return new Viewer(gateway.server, gateway.group.machine.users.find(name)!);
}

async function run(...lines: string[]): Promise<void> {
  await Promise.all(lines.map((line) => data.call(...(line.split(' ') as [string]))));
}

function fill(count: number, keyOf: (at: number) => string, value = 'v'): void {
  const db = gateway.group.machine.keyspace.database(0);
  for (let at = 0; at < count; at++) db.set(keyOf(at), value);
}

type Query = Record<string, string>;

async function get<T>(path: string, query: Query = {}, user: Headers = {}): Promise<T> {
  const url = `${path}?${new URLSearchParams(query)}`;
  const { status, body } = await gateway.call('GET', url, undefined, user);
  if (status !== 200) throw new Error(`${status} ${JSON.stringify(body)}`);
  return body as T;
}

async function allPages<T extends { cursor: string | null }>(
  path: string,
  query: Query,
  user?: Headers,
): Promise<T[]> {
  const pages = [await get<T>(path, query, user)];
  for (let { cursor } = pages[0]!; cursor !== null; { cursor } = pages.at(-1)!) {
    pages.push(await get<T>(path, { ...query, cursor }, user));
  }
  return pages;
}

async function search(query: Query = {}, user?: Headers): Promise<string[]> {
  const pages = await allPages<KeySearchPage>('/v1/keys', query, user);
  return pages.flatMap(({ keys }) => keys.map(({ key }) => key)).sort();
}

async function change(action: string, body: object, user?: Headers): Promise<number> {
  return (await gateway.call('POST', `/v1/keys/${action}`, body, user)).status;
}

describe('the key browser', () => {
  it('searches by pattern, type and database', async () => {
    await run('MSET a:1 v a:2 v b:1 v', 'HSET a:3 f v', 'SELECT 2', 'SET a:4 v');
    expect(await search({ pattern: 'a:*', limit: '2' })).toEqual(['a:1', 'a:2', 'a:3']);
    expect(await search({ type: 'hash' })).toEqual(['a:3']);
    expect(await search({ db: '2' })).toEqual(['a:4']);
  });

  it('bounds the work of a search, and yields during a scan', async () => {
    fill(260_000, String);
    const pages = await allPages<KeySearchPage>('/v1/keys', { pattern: '259999' });
    expect(pages.map(({ keys }) => keys.length)).toEqual([0, 1]);

    const scan = (): Promise<KeyMemoryReport> =>
      measureShard(viewerOf('default'), { prefix: '', samples: 260_000 });
    const scans = Array.from({ length: 8 }, scan);
    await expect(scan()).rejects.toThrow(/^BUSY/);
    gateway.group.machine.keyspace.database(0).flush();
    for (const { keys } of await Promise.all(scans)) expect(keys).toBeLessThan(260_000);
    expect(await scan()).toMatchObject({ keys: 0 });
  });

  it.each([
    ['hash', 'HSET k f# v#', 'f# v#'],
    ['list', 'RPUSH k v#', '# v#'],
    ['set', 'SADD k m#', 'm#'],
    ['zset', 'ZADD k #.5 m#', '#.5 m#'],
    ['stream', 'XADD k 1-# f v#', '1-# f v#'],
  ])('pages through a %s', async (type, command, row) => {
    for (const length of [60, 600]) {
      const numbered = (text: string): string[] =>
        Array.from({ length }, (_, at) => text.replaceAll('#', String(at)));
      await run('DEL k', ...numbered(command));
      const pages = await allPages<ValuePage>('/v1/keys/value', { key: 'k' });
      const bytes = await data.call('MEMORY', 'USAGE', 'k');
      expect(pages[0]).toMatchObject({ type, length, bytes, ttl_ms: null });
      expect(pages).toHaveLength(Math.ceil(length / 50));
      const rows = pages.flatMap((page) => page.rows);
      expect(rows.map((cells) => cells.map(({ text }) => text).join(' '))).toEqual(numbered(row));
    }
  });

  it('pages through a string between characters, and truncates large elements', async () => {
    const text = '€'.repeat(40_000);
    await run(`SET text ${text}`, `RPUSH list ${text}`);
    const pages = await allPages<ValuePage>('/v1/keys/value', { key: 'text' });
    expect(pages).toHaveLength(8);
    expect(pages.map(({ rows }) => rows[0]![0]!.text).join('')).toBe(text);
    const { rows } = await get<ValuePage>('/v1/keys/value', { key: 'list' });
    expect(rows[0]![1]).toMatchObject({ text: '€'.repeat(341), omitted_bytes: 118_977 });
  });

  it.each([
    'HSET k a b field #',
    'HSET k a b # value',
    'RPUSH k a #',
    'SADD k a #',
    'ZADD k 1 a 2 #',
    'XADD k 5-1 a b field #',
    'XADD k 5-1 # value',
  ])('pages through the long element of %s', async (command) => {
    const text = Array.from({ length: 5000 }, (_, at) => `${at}€\n`).join('');
    await run(command.replace('#', text));
    const { rows } = await get<ValuePage>('/v1/keys/value', { key: 'k' });
    const [element = '', ...others] = rows.flat().flatMap((cell) => cell.element ?? []);
    expect(others).toEqual([]);
    const pages = await allPages<ValuePage>('/v1/keys/value', { key: 'k', element });
    expect(pages.length).toBeGreaterThan(1);
    expect(pages.map((page) => page.rows[0]![0]!.text).join('')).toBe(text);
  });

  it('does not show another element that has taken the position', async () => {
    await run(`RPUSH k ${'a'.repeat(2000)} ${'b'.repeat(2000)}`);
    const { rows } = await get<ValuePage>('/v1/keys/value', { key: 'k' });
    const query = { key: 'k', element: rows[0]![1]!.element! };
    for (const change of ['LPOP k', 'LPOP k', 'SET k text']) {
      await run(change);
      await expect(get('/v1/keys/value', query)).rejects.toThrow(/404.*has moved/);
    }
  });

  it('pages through the fields of a wide stream entry', async () => {
    const fields = Array.from({ length: 120 }, (_, at) => `f${at} v${at}`);
    await run(`XADD k 1-1 ${fields.join(' ')}`, 'XADD k 1-2 last 7');
    const pages = await allPages<ValuePage>('/v1/keys/value', { key: 'k' });
    const rows = pages.flatMap((page) => page.rows);
    expect(rows.map((cells) => cells.map(({ text }) => text).join(' '))).toEqual([
      ...fields.map((field) => `1-1 ${field}`),
      '1-2 last 7',
    ]);
  });

  it('finds a key by its exact name, and still reads the name as a pattern', async () => {
    const names = ['cart[1]', 'a[', 'App\\User', `${'long'.repeat(200)}[x]`];
    await run('SET cart1 v', ...names.map((name) => `SET ${name} v`));
    expect(await search({ pattern: 'cart[1]' })).toEqual(['cart1', 'cart[1]']);
    for (const pattern of names.slice(1)) expect(await search({ pattern })).toHaveLength(1);
    expect(await search({ pattern: 'cart[1]' }, restricted)).toEqual([]);
    await expect(search({ pattern: '*a'.repeat(200) })).rejects.toThrow('at most 256');
  });

  it('reads a single backslash in a pattern as a part of the name, or as an escape', async () => {
    await run('SET App\\Models\\User:1 v', 'SET App\\Jobs\\1 v', 'SET cart[1] v', 'SET cart1 v');
    for (const pattern of ['App\\Models\\*', 'App\\\\Models\\\\*', '*\\User:?'])
      expect(await search({ pattern })).toEqual(['App\\\\Models\\\\User:1']);
    expect(await search({ pattern: 'cart\\[*' })).toEqual(['cart[1]']);
    expect(await search({ pattern: 'App\\Models\\x2a' })).toEqual([]);
  });

  it('shows the expiry of each hash field that has one', async () => {
    await run('HSET k a 1 b 2');
    await run('HPEXPIREAT k 4118000000000 FIELDS 1 b');
    const { rows } = await get<ValuePage>('/v1/keys/value', { key: 'k' });
    expect(Object.fromEntries(rows.map(([field]) => [field!.text, field!.expires_at]))).toEqual({
      a: undefined,
      b: 4118000000000,
    });
  });

  it('escapes binary keys and values, and accepts the escaped names', async () => {
    for (const key of [Buffer.from([0xff]), '\\xff', 'é\u202e', '']) {
      await data.call('SET', key, Buffer.from([0, 0x41]));
    }
    const names = await search();
    expect(names).toEqual(['', '\\\\xff', '\\xff', 'é\\xe2\\x80\\xae']);
    for (const key of names) {
      expect(await search({ pattern: key })).toEqual([key]);
      const { rows } = await get<ValuePage>('/v1/keys/value', { key });
      expect(rows).toEqual([[{ text: '\\x00A', binary: true, omitted_bytes: 0 }]]);
      expect(await change('delete', { key })).toBe(200);
    }
    expect(await data.call('DBSIZE')).toBe(0);
  });

  it('expires and deletes keys, and audits that without revealing them', async () => {
    await run('SELECT 3', 'SET secret:1 v');
    const key = { db: 3, key: 'secret:1' };
    await change('expire', { ...key, ttl: 5000 });
    expect(await data.call('TTL', key.key)).toBeGreaterThan(0);
    await change('expire', { ...key, ttl: null });
    expect(await data.call('TTL', key.key)).toBe(-1);
    expect([await change('delete', key), await change('delete', key)]).toEqual([200, 404]);
    const log = async (user?: Headers): Promise<string> =>
      JSON.stringify(await get('/admin/audit', {}, user));
    await eventually('the audit entry', async () =>
      (await log()).includes('delete key (database 3) secret:1'),
    );
    expect(await log()).toContain('expire key (database 3, TTL 5000 s) secret:1');
    expect(await log(restricted)).toContain('delete key (database 3)');
    expect(await log(restricted)).not.toContain('secret');

    const { body } = await fetch(`${gateway.url}/v1/events`, { headers: restricted });
    let events = '';
    for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
      events += chunk;
      if (/delete key.*\n/.test(events)) break;
    }
    expect(events).toContain('delete key');
    expect(events).not.toContain('secret');
  });

  it('hides the keys of restores and feeds in the audit log', async () => {
    await run('feed Create secret:feed PREFIX secret:user:');
    await data.call('AUDIT.NOTE', 'restore keys secret:1 from=/backups', '1 changed');
    await data.call('AUDIT.NOTE', 'restore keys *', 'cannot restore "secret:2": OOM');
    await eventually('the audit entries', async () =>
      JSON.stringify(await get('/admin/audit')).includes('secret:2'),
    );
    expect(await get('/admin/audit', {}, restricted)).toMatchObject({
      actions: [
        { action: 'restore keys', result: 'error (details hidden)' },
        { action: 'restore keys', result: '1 changed' },
        { action: 'feed Create', result: 'OK' },
      ],
    });
  });

  it('deletes under memory backpressure, but not during CLIENT PAUSE', async () => {
    await run('SET k v', 'CLIENT PAUSE 100000 WRITE');
    expect(await change('delete', { key: 'k' })).toBe(503);
    gateway.server.gates.open('pause');
    gateway.server.gates.close({
      name: 'memory',
      until: systemClock.monotonic() + 100_000,
      holds: () => true,
    });
    expect(await change('delete', { key: 'k' })).toBe(200);
  });

  it('keeps queue and coordination keys read-only, and hides reserved keys', async () => {
    await run('HSET x:{q}:counts enqueued 1', 'MSET x:{cluster}:leader a x:proxy-key k');
    await run('KEYRULES DECLARE RESERVED x:proxy-key');
    const keys = await search();
    expect(keys).toEqual(['x:{cluster}:leader', 'x:{q}:counts']);
    for (const key of keys) {
      expect(await get('/v1/keys/value', { key })).toMatchObject({
        read_only: true,
        may_delete: false,
      });
      expect(await change('delete', { key })).toBe(403);
      expect(await change('expire', { key, ttl: 1 })).toBe(403);
    }
    await expect(get('/v1/keys/value', { key: 'x:proxy-key' })).rejects.toThrow(/^404/);
    expect(await change('delete', { key: 'x:proxy-key' })).toBe(404);
    expect(await get('/v1/keys/memory')).toMatchObject({ keys: 2 });
  });

  it('marks the stream of a change feed read-only', async () => {
    await run('FEED CREATE changes PREFIX app:', 'SET app:1 v');
    const page = await get('/v1/keys/value', { key: 'changes' });
    expect(page).toMatchObject({ type: 'stream', length: 1, read_only: true });
  });

  it('applies key patterns, databases and command permissions', async () => {
    await run('MSET app:1 v shared:1 v secret:1 v', 'HSET app:h f v', 'SELECT 1', 'SET app:2 v');
    expect(await search({}, restricted)).toEqual(['app:1', 'app:h', 'shared:1']);
    expect(await search({ db: '1' }, restricted)).toEqual([]);
    expect(await search({}, gateway.user('bob', '+scan', '+get', '~app:*'))).toEqual(['app:1']);
    await expect(get('/v1/keys/value', { key: 'secret:1' }, restricted)).rejects.toThrow(/^404/);
    expect(await change('delete', { key: 'shared:1' }, restricted)).toBe(403);
    const memory = await get<KeyMemoryReport>('/v1/keys/memory', {}, restricted);
    expect(memory.keys).toBe(3);
    expect(JSON.stringify(memory)).not.toMatch(/secret|app:2/);
  });
});

describe('memory by prefix', () => {
  it('is exact for a small store, one level at a time', async () => {
    await run('MSET a:x:1 v a:x:2 v a:y:1 v b_1 v plain v');
    const all = await get<KeyMemoryReport>('/v1/keys/memory');
    expect(all).toMatchObject({
      keys: 5,
      bytes: gateway.group.machine.keyspace.bytes,
      estimated: false,
    });
    expect(all.prefixes).toMatchObject([
      { prefix: 'a:', keys: 3 },
      { prefix: 'b_', keys: 1 },
    ]);
    const { prefixes } = await get<KeyMemoryReport>('/v1/keys/memory', { prefix: 'a:' });
    expect(prefixes).toMatchObject([
      { prefix: 'a:x:', keys: 2 },
      { prefix: 'a:y:', keys: 1 },
    ]);
  });

  it('samples small keys, but never misses a large one', async () => {
    fill(20_000, (at) => `small:${at}`);
    fill(1, () => 'large:1', 'v'.repeat(100_000));
    const report = await measureShard(viewerOf('default'), { prefix: '', samples: 1000 });
    expect(report.estimated).toBe(true);
    const other = await measureShard(viewerOf('default'), { db: 1, prefix: '', samples: 1000 });
    expect(other.estimated).toBe(false);
    expect(report.largest[0]!.key).toBe('large:1');
    expect(report.prefixes).toMatchObject([{ prefix: 'small:' }, { prefix: 'large:', keys: 1 }]);
    expect(Math.abs(report.prefixes[0]!.keys - 20_000)).toBeLessThan(2000);
  });

  it('finds a heavy prefix that follows thousands of others', async () => {
    fill(20_000, (at) => (at > 10_000 && at % 10 === 0 ? `late:${at}` : `${at}:key`));
    const { prefixes } = await get<KeyMemoryReport>('/v1/keys/memory');
    expect(prefixes[0]).toMatchObject({ prefix: 'late:', keys: 999 });
  });
});

describe("Helios's own entries", () => {
  it('stay in a key search, unless the caller hides them', async () => {
    fill(120, (at) => `${at % 2 ? 'helios:mail' : 'elemta:ratelimit'}:${at}`);
    await run('SET helios-fan v');
    expect(await search()).toHaveLength(121);
    const page = await get<KeySearchPage>('/v1/keys', { internal: 'hide' });
    expect(page.keys).toMatchObject([{ key: 'helios-fan' }]);
  });

  it.each([
    ['helios-smtp-mx1', true],
    ['helios-policy-mx1', true],
    ['helios-proxy', true],
    ['helios-cli', false],
    ['helios-library', false],
  ])('include the slow commands of %s: %s', async (name, isHidden) => {
    await run('CONFIG SET slowlog-log-slower-than 0', `CLIENT SETNAME ${name}`, 'SET marked v');
    const isListed = async (query: Query): Promise<boolean> =>
      JSON.stringify(await get('/v1/activity/slowlog', query)).includes('marked');
    expect(await isListed({})).toBe(true);
    expect(await isListed({ internal: 'hide' })).toBe(!isHidden);
  });
});

describe('activity', () => {
  it('hides slow log arguments that may name an unreadable key', async () => {
    await run(
      'CONFIG SET slowlog-log-slower-than 0',
      'SET app:1 visible',
      'SET helios:mail:proxy-key token',
    );
    await run('SET secret:1 v', 'MGET app:1 secret:1', 'KEYS secret:1', 'SORT app:l BY secret:*');
    await run('EVAL return 1 app:1 secret:1', `MGET ${'app:1 '.repeat(40)}secret:1`);
    await run(
      'COPY app:1 app:secret DB 1',
      'SELECT 1',
      'SET app:secret v',
      'GET app:secret',
      'WATCH app:secret',
      'SELECT 0',
    );
    const all = JSON.stringify(await get('/v1/activity/slowlog'));
    expect(all).toContain('["KEYS","secret:1"]');
    expect(all).not.toMatch(/proxy-key|token/);
    const { entries } = await get<SlowlogReport>('/v1/activity/slowlog', {}, restricted);
    expect(JSON.stringify(entries)).not.toMatch(/secret|proxy-key/);
    expect(entries.filter(({ redacted }) => !redacted)).toMatchObject([
      { user: 'default', args: ['SET', 'app:1', 'visible'] },
    ]);
  });

  it('attributes reads, writes, transactions and scripts, within the ACL', async () => {
    const profiler = Profiler.of(gateway.server);
    const sha = String(await data.call('SCRIPT', 'LOAD', 'return"secret:1"'));
    for (const name of ['default', 'ann']) profiler.start(name, viewerOf(name), 30_000);
    await run(
      'SET app:1 v',
      'GET secret:1',
      'MULTI',
      'SET app:1 v',
      'SELECT 1',
      'SET app:secret v',
      'SELECT 0',
      'EXEC',
    );
    await run(`EVALSHA ${sha} 1 app:1`, 'EVAL return"secret:1" 0');
    await connect('ann').call('GET', 'app:1');
    const all = profiler.collect('default')!;
    expect(all.keys).toMatchObject([
      { name: 'app:1', calls: 4 },
      { name: 'secret:1', db: 0 },
      { name: 'app:secret', db: 1 },
    ]);
    expect(all.scripts).toMatchObject([{ name: sha, calls: 2, source: 'return"secret:1"' }]);
    expect(all.scripts[0]!.micros).toBeGreaterThan(0);
    expect(Object.fromEntries(all.users.map(({ name, calls }) => [name, calls]))).toEqual({
      default: 8,
      ann: 1,
    });
    const filtered = profiler.collect('ann')!;
    expect(filtered.keys).toMatchObject([{ name: 'app:1', calls: 4 }]);
    expect(JSON.stringify(filtered)).not.toContain('secret');
    expect(profiler.isActive).toBe(false);
  });

  it('limits concurrent samples, and stops those that nobody collects', async () => {
    const profiler = Profiler.of(gateway.server);
    for (const id of 'abcd') profiler.start(id, viewerOf('default'), 1);
    const { missing } = await get<CpuReport>('/v1/activity/cpu', { duration_ms: '1' });
    expect(missing.join()).toContain('node-1 is busy');
    await eventually('sampling stops', () => !profiler.isActive);
  });
});
