// Slots migrate back and forth between two shards while a Cluster client writes, reads and blocks.
// The source's leader is killed mid-migration.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { Cluster } from '../../harness/cluster.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const KEYS = 200;
const WRITERS = 4;
/** Enough data to make the copy take a while. */
const VALUE = 'x'.repeat(20_000);
const HALF = '0-8191';
const CLUSTER = ['-cluster-enabled=yes'];

let source: Cluster;
let target: Cluster;
let client: InstanceType<typeof Redis.Cluster>;
const addressOf = (port: number): string => `127.0.0.1:${port}`;

beforeAll(async () => {
  [source, target] = await Promise.all([Cluster.start(3, CLUSTER), Cluster.start(1, CLUSTER)]);
  await source.ready();
  client = new Redis.Cluster(
    source.ports.map((port) => ({ host: '127.0.0.1', port })),
    { retryDelayOnClusterDown: 100, redisOptions: { maxRetriesPerRequest: null } },
  );
});

afterAll(async () => {
  client?.disconnect();
  await Promise.all([source?.stop(), target?.stop()]);
});

/** Waits until neither shard has a migration in progress. */
async function waitForMigrations(): Promise<void> {
  const ports = [...source.daemons, ...target.daemons].filter(({ running }) => running);
  await eventually('nothing moves', async () => {
    const moves = await Promise.all(ports.map(({ port }) => ask(port, 'GROUPS MOVES')));
    return moves.join('') === '';
  });
}

it('slot migrations are invisible to Cluster clients, whichever node dies', async () => {
  const [first] = source.ports as [number];
  const [other] = target.ports as [number];
  for (let i = 0; i < KEYS; i++) await client.set(`large:${i}`, VALUE);
  expect(await ask(first, `GROUPS ADD ${addressOf(other)}`)).toMatch(/^[0-9a-f-]{36}$/);
  await client.set('expires', 'soon', 'EX', 1000);

  let writes = 0;
  let stopped = false;
  const work = Array.from({ length: WRITERS }, async () => {
    while (!stopped) {
      const key = `n:${writes++ % KEYS}`;
      const count = await client.incr(key);
      expect(Number(await client.get(key))).toBeGreaterThanOrEqual(count);
    }
  });
  const migratingTag = ['{a}', '{b}', '{c}', '{d}'].find((tag) => keySlot(tag) < 8192)!;
  const waiter = client.duplicate();
  const element = waiter.blpop(`${migratingTag}list`, 0);

  const leader = await source.leader();
  await ask(first, `GROUPS MOVE ${HALF} ${addressOf(other)}`);
  await leader.kill();
  await source.leader();
  await waitForMigrations();
  await leader.start();
  await client.rpush(`${migratingTag}list`, 'element');
  expect(await element).toEqual([`${migratingTag}list`, 'element']);
  waiter.disconnect();

  expect(await ask(other, `GROUPS MOVE ${HALF} ${addressOf(leader.port)}`)).toBe('1');
  await waitForMigrations();
  expect(await ask(other, `GROUPS MOVE 0 ${addressOf(first)}`)).toMatch(/belongs to another group/);
  stopped = true;
  await Promise.all(work);

  const counts = await Promise.all(
    Array.from({ length: KEYS }, async (_, i) => Number(await client.get(`n:${i}`))),
  );
  // ioredis retries unanswered commands, which the killed node may already have applied.
  const repeated = counts.reduce((sum, count) => sum + count, 0) - writes;
  expect(repeated).toBeGreaterThanOrEqual(0);
  expect(repeated).toBeLessThanOrEqual(WRITERS);
  expect(await ask(other, 'DBSIZE')).toBe('0');
  expect(await ask(first, `GROUPS REMOVE ${addressOf(other)}`)).toBe('OK');
  expect(await ask(first, 'MSET a 1 b 2')).toBe('OK');
  expect(await ask(first, 'DBSIZE')).toBe(String(2 * KEYS + 3));
  expect(Number(await ask(first, 'TTL expires'))).toBeGreaterThan(800);
});
