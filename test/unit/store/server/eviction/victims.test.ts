// Which keys are chosen for eviction.

import { expect, test } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import type { Database } from '../../../../../src/store/keyspace/database.js';
import { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import {
  type Victim,
  type VictimRules,
  VictimSelector,
} from '../../../../../src/store/server/eviction/victims.js';

const OLDEST_FIRST: VictimRules = {
  samples: 5,
  volatile: false,
  score: (table, slot) => -table.accessAt(slot),
};

/**
 * A keyspace with the keys `0` to `count - 1` in database 0; the stamp of a key is its number + 1.
 */
function keysByAge(count: number): Keyspace {
  const keyspace = new Keyspace();
  const names = Array.from({ length: count }, (_, i) => i);
  const rng = new Rng(3);
  for (let i = count - 1; i > 0; i--) {
    const other = rng.below(i + 1);
    [names[i], names[other]] = [names[other]!, names[i]!];
  }
  for (const name of names) {
    keyspace.markAccess = () => name + 1;
    keyspace.database(0).set(String(name), 'value');
  }
  return keyspace;
}

function selectorOf(isOffered: (key: string) => boolean): VictimSelector {
  return new VictimSelector(new Rng(1), () => isOffered);
}

function selectorFor(rules: VictimRules, isOffered = (_key: string) => true): VictimSelector {
  const selector = selectorOf(isOffered);
  selector.rules = rules;
  return selector;
}

function keysOf(victims: readonly Victim[]): string[] {
  return victims.map(({ key }) => key);
}

test('eviction selects the oldest keys of a small database, and skips selected keys until they are released', () => {
  const database = keysByAge(20).database(0);
  const { table } = database;
  const bytes = table.bytesAt(table.find('0'));
  // With this many samples, each round sees every key.
  const selector = selectorFor({ ...OLDEST_FIRST, samples: 50 });
  const first = selector.choose([database], 3 * bytes);
  expect(keysOf(first)).toEqual(['0', '1', '2']);
  expect(keysOf(selector.choose([database], bytes))).toEqual(['3']);
  selector.release(first);
  expect(keysOf(selector.choose([database], bytes))).toEqual(['0']);
});

test('selects mostly old keys when sampling a large database', () => {
  const count = 10_000;
  const database = keysByAge(count).database(0);
  const keys = keysOf(selectorFor(OLDEST_FIRST).choose([database], database.bytes / 10));
  expect(new Set(keys).size).toBe(keys.length);
  expect(keys.length).toBeGreaterThan(count / 11);
  const old = keys.filter((key) => Number(key) < 0.4 * count);
  expect(old.length).toBeGreaterThan(0.95 * keys.length);
});

test('eviction selects the oldest keys across all databases', () => {
  const keyspace = keysByAge(50);
  const one = keyspace.database(0);
  const other = keyspace.database(7);
  keyspace.markAccess = () => 0;
  other.set('older', 'value');
  other.set('as old', 'value');
  const keys = keysOf(selectorFor(OLDEST_FIRST).choose([one, other], other.bytes));
  expect(keys.sort()).toEqual(['as old', 'older']);
});

test.each([
  ['the only key with an expiry', true],
  ['the only key of a table that was full', false],
])('eviction sampling of a large table finds %s', (_, volatile) => {
  const database = keysByAge(100_000).database(0);
  if (volatile) database.setExpireAt('777', 1);
  else for (let i = 0; i < 100_000; i++) if (i !== 777) database.delete(String(i));
  const selector = selectorFor({ ...OLDEST_FIRST, volatile });
  let keys: readonly string[] = [];
  // A single call does not look at all slots, so that it never takes long.
  for (let i = 0; i < 50 && keys.length === 0; i++) keys = keysOf(selector.choose([database], 1));
  expect(keys).toEqual(['777']);
});

test('evicts in batches after maxmemory is lowered sharply', () => {
  const database = keysByAge(25_000).database(0);
  const selector = selectorFor(OLDEST_FIRST);
  const step = selector.choose([database], database.bytes);
  expect(step.length).toBeLessThan(11_000);
  expect(selector.choose([database], database.bytes)).toEqual([]);
  selector.release(step);
  expect(selector.choose([database], database.bytes).length).toBeGreaterThan(9000);
});

test('a small database of recent keys loses none beside a large one of old keys', () => {
  const keyspace = keysByAge(10_000);
  const databases = [0, 1, 2, 3].map((index) => keyspace.database(index));
  keyspace.markAccess = () => 20_000;
  for (const small of databases.slice(1)) for (let i = 0; i < 50; i++) small.set(`s${i}`, 'value');
  const selector = selectorFor({ ...OLDEST_FIRST, samples: 3 });
  const victims = selector.choose(databases, databases[0]!.bytes / 5);
  expect(victims.filter(({ database }) => database.index > 0).length).toBe(0);
});

test('random eviction takes keys from each database in proportion to its evictable keys', () => {
  const keyspace = new Keyspace();
  const databases = [keyspace.database(0), keyspace.database(1)];
  for (let i = 0; i < 9000; i++) databases[0]!.set(`cache:${i}`, 'value');
  for (let i = 0; i < 20_000; i++) databases[1]!.set(`${i % 20 ? 'kept' : 'cache'}:${i}`, 'value');
  const selector = selectorOf((key) => key.startsWith('cache:'));
  selector.rules = { samples: 1, volatile: false, score: () => 0 };
  const victims = selector.choose(databases, databases[0]!.bytes / 4);
  const share = victims.filter(({ database }) => database.index === 1).length / victims.length;
  expect(share).toBeCloseTo(0.1, 1);
});

test('eviction examines a kept key about once, however many keys it evicts', () => {
  const database = keysByAge(20_000).database(0);
  let examinedKept = 0;
  const selector = selectorOf((key) => {
    if (!key.startsWith('cache:')) examinedKept++;
    return key.startsWith('cache:');
  });
  for (let i = 0; i < 2000; i++) {
    database.set(`cache:${i}`, 'value');
    if (i < 100) continue;
    const victims = selector.choose(selector.evictable([database]), 1);
    expect(victims.length).toBe(1);
    database.delete(victims[0]!.key);
    selector.release(victims);
  }
  expect(examinedKept).toBeLessThan(23_000);
});

test.each<[string, (database: Database) => void]>([
  ['an old key gets an expiry', (database) => database.setExpireAt('777', 1)],
  [
    'a new key takes a free slot',
    (database) => {
      database.delete('777');
      database.set('777', 'value', 'set', 1);
    },
  ],
  [
    'the slots are renumbered',
    (database) => {
      database.setExpireAt('777', 1);
      database.canonicalize();
    },
  ],
])('a database without evictable keys has one at once when %s', (_, change) => {
  const database = keysByAge(5000).database(0);
  const selector = selectorFor({ ...OLDEST_FIRST, volatile: true });
  expect(selector.evictable([database]).length).toBe(0);
  change(database);
  expect(keysOf(selector.choose(selector.evictable([database]), 1))).toEqual(['777']);
});

test('after a change of the rules, eviction finds a newly evictable key at once', () => {
  const database = keysByAge(5000).database(0);
  let offered = '';
  const selector = selectorOf((key) => key === offered);
  expect(selector.evictable([database]).length).toBe(0);
  offered = database.table.keyAt(4000)!;
  selector.reconsider();
  expect(keysOf(selector.choose([database], 1))).toEqual([offered]);
});

test('keys that were sampled before they became exempt are not evicted', () => {
  const database = keysByAge(20).database(0);
  let offered = '';
  const selector = selectorFor(OLDEST_FIRST, (key) => key.startsWith(offered));
  selector.release(selector.choose([database], 1));
  offered = '19';
  expect(keysOf(selector.choose([database], database.bytes))).toEqual(['19']);
});

test('sampling looks up the rule of a key once, and again before it evicts the key', () => {
  const database = keysByAge(1000).database(0);
  let lookups = 0;
  const selector = selectorOf(() => ++lookups > 0);
  const victims = selector.choose([database], database.bytes / 2);
  expect(lookups).toBeLessThanOrEqual(1001 + victims.length);
});

test('a key that was exempt for a while is evicted afterwards', () => {
  const database = keysByAge(1000).database(0);
  let offered = '';
  const selector = selectorFor(OLDEST_FIRST, (key) => key === offered);
  expect(selector.evictable([database]).length).toBe(0);
  offered = '777';
  for (let calls = 0; selector.evictable([database]).length === 0; calls++) {
    expect(calls).toBeLessThan(20);
  }
  expect(keysOf(selector.choose([database], 1))).toEqual(['777']);
});

function longQueue(): Database {
  const database = new Keyspace().database(0);
  for (let i = 0; i < 50_000; i++) database.set(`{emails}:job:${i}`, 'payload');
  return database;
}

test('eviction finds the only cache key among many queue keys before it gives up on the database', () => {
  const database = longQueue();
  database.set('cached', 'value');
  const selector = selectorFor(OLDEST_FIRST, (key) => key.startsWith('cached'));
  for (let calls = 0; selector.evictable([database]).length > 0; calls++) {
    expect(calls).toBeLessThan(50);
    for (const { key } of selector.choose([database], 1)) database.delete(key);
  }
  expect(database.has('cached', 0)).toBe(false);
  expect(database.size).toBe(50_000);

  database.set('cached later', 'value');
  for (let calls = 0; selector.evictable([database]).length === 0; calls++) {
    expect(calls).toBeLessThan(1_000);
  }
});
