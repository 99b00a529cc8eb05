// A change or a lookup of one override reads no other.

import { expect, it } from 'vitest';
import type { ClusterNode } from '../../../../src/client/coordination/view.js';
import { removeOverride } from '../../../../src/mail/admin/overrides.js';
import { mailKeys } from '../../../../src/mail/keys.js';
import { type Limit, limitKind } from '../../../../src/mail/limits/limit.js';
import { OverrideCache } from '../../../../src/mail/limits/override-cache.js';
import { OverrideStore } from '../../../../src/mail/limits/override-store.js';
import { mailCounters } from '../../../../src/mail/limits/stored-counters.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { countedStore } from '../counted-store.js';

const KEY = mailKeys('mail:').limitOverrides;
const rowBy = (by: string) =>
  limitKind.parse(`name=${by} of=messages by=${by} max=10 per=1h`) as Limit;
const ROW = rowBy('user');

async function manyOverrides() {
  const { store, trafficOf } = await countedStore();
  const stored = new OverrideStore(store, 'mail:');
  const set = (target: string, max: number, limit = 'user') =>
    stored.set({ limit, target, max: String(max) });
  await Promise.all(Array.from({ length: 300 }, (_, at) => set(`tenant${at}`, 20)));
  const cache = new OverrideCache(stored, systemClock, silentLogger);
  cache.stop();
  await cache.refresh();
  return { store, trafficOf, set, cache, maxOf: (who: string) => cache.limitFor(ROW, who)?.max };
}

it('a node reads and parses only the overrides that have changed', async () => {
  const { store, trafficOf, set, cache, maxOf } = await manyOverrides();
  const untouched = cache.limitFor(ROW, 'tenant0');
  const { bytes } = await trafficOf(async () => {
    await set('tenant1', 30);
    await set('a name with spaces', 40);
    await removeOverride(store, 'mail:', 'user', 'Tenant2');
    await cache.refresh();
  });
  expect(bytes).toBeLessThan(3_000);
  expect(['tenant1', 'a name with spaces', 'tenant2'].map(maxOf)).toEqual([30, 40, 10]);
  expect(cache.limitFor(ROW, 'tenant0')).toBe(untouched);
  // A flush tells overrides from none by the number of fields.
  expect(await store.command('hlen', KEY)).toBe(301);
});

it('a node reads all overrides after many changes or a flush', async () => {
  const { store, set, cache, maxOf } = await manyOverrides();
  const names = Array.from({ length: 25 }, (_, at) => `tenant${at}`);
  await Promise.all(names.map((name) => set(name, 50)));
  await cache.refresh();
  expect(new Set(names.map(maxOf))).toEqual(new Set([50]));

  await store.command('del', KEY);
  await set('tenant1', 60);
  await cache.refresh();
  expect(['tenant1', 'tenant2'].map(maxOf)).toEqual([60, 10]);
});

it.each([
  ['user', '@example.org', 'Ann@Example.org'],
  ['client', '192.0.2.0/24', '192.0.2.7'],
  ['client', '2001:db8::/32', '2001:db8:1::7'],
  ['sender-domain', '.example.org', 'news.eu.example.org'],
])('the counter of a %s finds %s without reading all overrides', async (by, target, who) => {
  const { store, trafficOf, set } = await manyOverrides();
  await set(target, 70, by);
  const node = { facts: { rate_limit_prefix: 'rate:' } } as unknown as ClusterNode;
  const { commands } = await trafficOf(async () => {
    const counters = await mailCounters(store, 'mail:', [{ row: rowBy(by), node }], who);
    expect(counters).toMatchObject([{ rule: { max: 70 } }]);
  });
  expect(commands).toEqual(['hmget']);
});
