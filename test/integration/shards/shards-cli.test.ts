// Two single-node shards: helios-cli adds, rebalances, drains and removes them, and the HTTP API
// serves the queues of both.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from '../cli/run-cli.js';

interface ShardSummary {
  readonly id: string;
  readonly slots: string;
  readonly keys: number;
}

const KEYS = 500;
const directory = temporaryDirectory();
let first: Daemon;
let second: Daemon;

beforeAll(async () => {
  const start = (name: string): Promise<Daemon> =>
    startAlone(join(directory, name), [FREE_HTTP_PORT]);
  [first, second] = await Promise.all([start('first'), start('second')]);
  const pairs = Array.from({ length: KEYS }, (_, at) => `key:${at} ${at}`);
  await ask(first.port, `MSET ${pairs.join(' ')}`);
});
afterAll(async () => {
  await Promise.all([first?.kill(), second?.kill()]);
  rmSync(directory, { recursive: true });
});

const listShards = (): Promise<readonly ShardSummary[]> => jsonAt(first, 'shards');

it('adds a shard and rebalances', async () => {
  const { out: alone } = await at(first, 'shards');
  expect(alone).toMatch(/^The cluster is not sharded\..*CROSSSLOT.*\nmset +1 +"key:0" "key:1"$/s);
  expect((await at(second, 'shards')).out).toBe('The cluster is not sharded.');
  const add = ['shards', 'add', `127.0.0.1:${second.port}`];
  const refused = await at(first, ...add, '--force');
  expect(refused.error).toMatch(/last hour.*mset +1 +"key:0" "key:1".*--allow-cross-slot$/s);
  expect(refused.code).toBe(1);
  const { out: added } = await at(first, ...add, '--allow-cross-slot');
  expect(added).toMatch(
    /^Shard [\da-f]{8} was added\. It has no slots yet: run "shards rebalance"/,
  );
  const preview = await at(first, 'shards', 'rebalance', '--preview');
  expect(preview.out).toMatch(/^[\da-f]{8} -> [\da-f]{8}: 8,192 slots \(8192-16383\)$/);
  expect((await listShards()).map(({ slots }) => slots)).toEqual(['0-16383', '']);

  expect((await at(first, 'shards', 'rebalance')).out).toBe('8,192 slots moved.');
  const [one, other] = await listShards();
  expect([one!.slots, other!.slots]).toEqual(['0-8191', '8192-16383']);
  expect(one!.keys + other!.keys).toBe(KEYS);
  expect(other!.keys).toBeGreaterThan(KEYS / 4);
  expect((await at(first, 'shards', 'rebalance')).out).toBe('There is nothing to move.');
});

it.each(['groups', 'listnodes', 'nodeforkey', 'clusterstats'])(
  'refuses the unknown subcommand %s by name',
  async (name) => {
    const { code, error } = await at(first, name);
    expect([code, error]).toEqual([2, expect.stringContaining(`unknown command '${name}'`)]);
  },
);

it('serves the queues of both shards over HTTP on any node', async () => {
  const queues = ['a', 'b', 'c', 'd'];
  for (const queue of queues) {
    const added = await http(first, 'POST', `/v1/queues/${queue}/enqueue`, { payload: queue });
    expect(added.status).toBe(200);
    const { body } = await http(second, 'POST', `/v1/queues/${queue}/lease`, {});
    expect(body).toMatchObject({ jobs: [{ queue, payload: queue }] });
  }
  const owners = await Promise.all(
    queues.map(async (queue) => {
      const { body } = await http(first, 'GET', `/v1/cluster/sharding?queue=${queue}`);
      return (body as { group: string }).group;
    }),
  );
  expect(new Set(owners)).toEqual(new Set((await listShards()).map(({ id }) => id)));
  expect(await jsonAt<object[]>(first, 'jobs')).toHaveLength(queues.length);
});

it('shares users, functions and settings between shards, and forwards messages', async () => {
  const subscriber = new Redis(second.port, '127.0.0.1');
  const received = new Promise((resolve) => subscriber.once('message', (...all) => resolve(all)));
  await subscriber.subscribe('news');
  expect(await ask(first.port, 'PUBLISH news hello')).toBe('0');
  expect(await received).toEqual(['news', 'hello']);
  subscriber.disconnect();

  expect(await ask(first.port, 'ACL SETUSER ann on >secret +get ~*')).toBe('OK');
  expect(await ask(first.port, 'CONFIG SET set-max-intset-entries 77')).toBe('OK');
  const code = "#!lua name=lib\nredis.register_function('f', function() return 5 end)";
  const redis = new Redis(first.port, '127.0.0.1');
  await redis.function('LOAD', code);
  redis.disconnect();
  await eventually('the other group has them', async () => {
    const user = await ask(second.port, 'AUTH ann secret');
    return user === 'OK' && (await ask(second.port, 'FCALL f 0')) === '5';
  });
  expect(await ask(second.port, 'CONFIG GET set-max-intset-entries')).toContain('77');
  expect(await ask(second.port, 'ACL DELUSER ann')).toBe('1');
  expect(await ask(second.port, 'FUNCTION FLUSH')).toBe('OK');
});

it('drains and removes a shard', async () => {
  const before = await listShards();
  const [, other] = before;
  const tooEarly = await at(first, 'shards', 'remove', other!.id);
  expect(tooEarly.error).toMatch(/has 8,192 slots: run "shards drain [\da-f]{8}" first/);
  // Any node of any shard accepts the command.
  expect((await at(second, 'shards', 'drain', other!.id)).out).toBe('8,192 slots moved.');
  expect((await at(first, 'shards', 'remove', other!.id)).out).toMatch(/was removed\.$/);
  expect((await at(first, 'shards')).out).toMatch(/^The cluster is not sharded/);
  const keys = before.reduce((sum, group) => sum + group.keys, 0);
  expect(await ask(first.port, 'DBSIZE')).toBe(String(keys));
});

it('reports an unknown shard and an invalid slot range', async () => {
  const { code, error } = await at(first, 'shards', 'move', '0-99', 'nobody');
  expect(error).toBe('helios-cli: there is no shard nobody; "shards" lists them');
  expect(code).toBe(1);
  expect((await at(first, 'shards', 'move', '5-2', 'x')).error).toContain('invalid slots');
});

it('lists shards and ends their migrations while one shard is down', async () => {
  const address = `127.0.0.1:${second.port}`;
  const add = (shard: string) => at(first, 'shards', 'add', shard, '--allow-cross-slot');
  const itself = await add(`127.0.0.1:${first.port}`);
  expect(itself.error).toMatch(/^helios-cli: 127\.0\.0\.1:\d+: that node belongs to this shard/);
  expect(await add(address)).toMatchObject({ code: 0, error: '' });
  const [, { id }] = (await listShards()) as [ShardSummary, ShardSummary];
  await second.kill();
  expect(await ask(first.port, `GROUPS MOVE 0-9 ${id}`)).toMatch(/^\d+$/);
  const list = await at(first, 'shards');
  expect(list.out).toContain('10 copying to');
  expect(list.out).toContain(`${address} cannot be reached`);
  const stopped = await at(first, 'shards', 'stop');
  expect(stopped.out).toMatch(/^1 migration cancelled\.\n\nshard [\da-f]{8}: .* cannot be reached/);
  expect([list.code, stopped.code]).toEqual([1, 1]);
});
