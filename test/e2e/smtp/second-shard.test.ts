// Adding a second shard to the store resets no rate limit counter or lockout, even for a store user
// with the narrow permissions of the manual.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Store, StoreUnavailableError } from '../../../src/client/connection/store.js';
import { limitPrefix } from '../../../src/mail/keys.js';
import { RateLimits } from '../../../src/mail/limits/limits.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { mailConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { connectCalls, urlOf } from './store.js';

const LIMITS = `limits:
  - { name: all, of: connections, by: cluster, max: 6, per: 720h }
  - { name: open, of: open-connections, by: client, max: 100 }
  - { name: count, of: connections, by: client, max: 50, per: 720h, algorithm: fixed-window }
  - { name: locks, of: messages, by: client, max: 1, per: 1s, lockout: 720h }`;
const LOCKED = ['192.0.2.2', '192.0.2.3'] as const;
const PREFIX = 'elemta:ratelimit:';

const directory = temporaryDirectory();
const stores: Store[] = [];
const limiters: RateLimits[] = [];
let first: Daemon;
let second: Daemon;

beforeAll(async () => {
  const start = (name: string): Promise<Daemon> => startAlone(join(directory, name));
  [first, second] = await Promise.all([start('first'), start('second')]);
  await ask(first.port, 'ACL SETUSER smtp on >pw ~* &* +@all -@admin -@dangerous +info');
  for (let node = 0; node < 2; node++) await openLimits();
});
afterAll(async () => {
  for (const limits of limiters) limits.stop();
  for (const store of stores) store.close();
  await Promise.all([first?.kill(), second?.kill()]);
  rmSync(directory, { recursive: true });
});

async function openLimits(): Promise<void> {
  const calls = await connectCalls(urlOf(first).replace('//', '//smtp:pw@'));
  const { store } = calls;
  stores.push(store);
  // Under a mail node's name, its cross-slot calls do not stop `shards add`.
  await store.command('client', 'setname', 'helios-smtp-test');
  const limits = new RateLimits({
    clock: systemClock,
    log: silentLogger,
    limits: mailConfigOf(LIMITS).limits,
    calls,
    owner: `node-${limiters.length}`,
    prefix: () => limitPrefix(PREFIX, store),
    namespace: 'helios:mail:',
    ratePrefix: PREFIX,
    nodeCount: () => 2,
    onReached: () => undefined,
    onLocalFallback: () => undefined,
  });
  limiters.push(limits);
}

async function connect(node: number): Promise<boolean> {
  const of = ['connections', 'open-connections'] as const;
  return (await limiters[node]!.take(of, { client: '192.0.2.1' })).refusal === null;
}

async function send(node: number, client: string): Promise<boolean> {
  return (await limiters[node]!.take(['messages'], { client })).refusal === null;
}

it('adding a shard preserves the counters and lockouts on all mail nodes', async () => {
  const before = [await connect(0), await connect(1), await connect(0), await connect(1)];
  expect(before).toEqual([true, true, true, true]);
  for (const client of LOCKED) await eventually('a lockout', async () => !(await send(0, client)));
  expect((await at(first, 'shards', 'add', `127.0.0.1:${second.port}`)).code).toBe(0);
  expect((await at(first, 'shards', 'rebalance')).code).toBe(0);
  const after = [await connect(0), await connect(1), await connect(0), await connect(1)];
  expect(after).toEqual([true, true, false, false]);
  expect(stores.map(({ isCluster }) => isCluster)).toEqual([true, true]);
  // The lockouts outlast two periods of their limit.
  await sleep(2100);
  expect([await send(0, LOCKED[0]), await send(1, LOCKED[0])]).toEqual([false, false]);
  expect(await send(1, '192.0.2.9')).toBe(true);
  await openLimits();
  expect(await send(2, LOCKED[1])).toBe(false);
});

it('a shard that is down fails only its own calls, and the node stays ready', async () => {
  const calls = await connectCalls(
    urlOf(first),
    '--store-cluster=true',
    '--queue-commit-timeout=2s',
  );
  stores.push(calls.store);
  const home = 'helios:mail:{q}:probe';
  const keys = Array.from({ length: 20 }, (_, n) => `helios:mail:${n}`);
  const elsewhere = keys.find((key) => calls.store.shardOf(key) !== calls.store.shardOf(home))!;
  const isAtFirst = !String(await ask(first.port, `GET ${elsewhere}`).catch(String)).includes(
    'MOVED',
  );
  const lost = isAtFirst ? first : second;
  await lost.kill();
  await expect(calls.waiting.command('set', elsewhere, 1)).rejects.toThrow(StoreUnavailableError);
  await expect(calls.advisory.command('get', elsewhere)).rejects.toMatchObject({
    code: 'E_STORE_DOWN',
  });
  const owed = calls.owed.command('set', elsewhere, 2);
  expect(await calls.advisory.command('set', home, 1)).toBe('OK');
  expect(calls.isReady).toBe(true);
  await lost.start();
  expect(await owed).toBe('OK');
});
