// Draws key rules, a policy, key names that imitate the libraries' layouts, and restricted users
// who try every command. The store is then filled. A comparison of prefixes says which keys the
// operator has made evictable: no other key may be gone, and none of them may be left when a write
// is refused.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { DECLARED_KINDS } from '../../../src/base/protocol/key-declarations.js';
import { Rng } from '../../../src/store/base/rng.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { randomCall, WRITE_COMMANDS } from '../../harness/every-write.js';
import { FUZZ_SEED, tries } from '../../harness/scale.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const POLICIES = ['allkeys', 'volatile']
  .flatMap((keys) => ['lru', 'lfu', 'random'].map((order) => `${keys}-${order}`))
  .concat('volatile-ttl', 'noeviction');
const PREFIXES = ['a:', 'a:b:', 'a:b:c:', 'd:', 'e', 'helios:', 'helios:mail:grey:'];
const DEFAULT_LIMITS = 'helios:limits:{';
const DEFAULT_QUEUES = 'helios:jobs:';
const DEFAULT_COUNTERS = 'helios:mail:';
const STEMS = [...PREFIXES, '', `${DEFAULT_LIMITS}login}:`, `${DEFAULT_QUEUES}{x}:`];
/** Outside a cache prefix, these names protect the keys of old libraries. */
const LIBRARY_NAMES = ['{u}:job:report:1', '{cluster}:lock:a', '{q}:pending', '{q}:body:1'];
const OTHER_NAMES = ['page', '{u}:counts', '{u}:settings', 'queues', '{l}:step:1', 'x:_step:1'];
const DATABASES = [0, 1];
/** None of these users may write a drawn key. */
const RESTRICTED_USERS = [
  '~* +@all -@write -@dangerous',
  '%R~* +@all -@dangerous',
  '~own:* +@all -@dangerous',
  '~* +@all -@dangerous db=2',
  '~* +@scripting +@connection (~own:* +@write -@dangerous)',
];
const MAXMEMORY = 300_000;
const FILLER = 'x'.repeat(20_000);

interface DrawnKey {
  readonly db: number;
  readonly key: string;
  readonly expires: boolean;
}

interface Rules {
  readonly policy: string;
  readonly cache: readonly string[];
  readonly kept: readonly string[];
  /** The prefixes that the operator has declared as `kept`, `queue` or `limits`. */
  readonly declared: readonly (readonly [kind: string, prefix: string])[];
}

function isEvictable({ key, expires }: DrawnKey, rules: Rules): boolean {
  const longest = (prefixes: readonly string[]): number =>
    Math.max(0, ...prefixes.filter((each) => key.startsWith(each)).map(({ length }) => length));
  const isDeclared = (...kinds: string[]): boolean =>
    rules.declared.some(([kind, prefix]) => kinds.includes(kind) && key.startsWith(prefix));
  if (rules.policy === 'noeviction' || (rules.policy.startsWith('volatile') && !expires))
    return false;
  if (isDeclared('kept', 'queue') || /^helios:(?:jobs|\{cluster\}):/.test(key)) return false;
  if (rules.cache.length === 0) {
    return longest(rules.kept) === 0 && !LIBRARY_NAMES.some((name) => key.endsWith(name));
  }
  const isLimit = isDeclared('limits') || key.startsWith(DEFAULT_LIMITS);
  return !isLimit && longest(rules.cache) > longest(rules.kept);
}

let daemon: Daemon;

beforeAll(async () => {
  daemon = await startAlone(temporaryDirectory(), []);
});
afterAll(() => daemon.kill());

function connect(db: number, username = 'default'): Redis {
  const login = username === 'default' ? {} : { username, password: 'pw' };
  const redis = new Redis({ port: daemon.port, db, enableReadyCheck: false, ...login });
  onTestFinished(() => redis.disconnect());
  return redis;
}

function drawRules(rng: Rng): Rules {
  const some = (oneIn: number): string[] => PREFIXES.filter(() => rng.below(oneIn) === 0);
  const kinds = ['kept', 'queue', 'limits', 'counters'];
  return {
    policy: POLICIES[rng.below(POLICIES.length)]!,
    cache: rng.below(4) === 0 ? [] : some(3),
    kept: some(6),
    declared: some(5).map((prefix) => [kinds[rng.below(kinds.length)]!, prefix]),
  };
}

function drawKeys(rng: Rng): DrawnKey[] {
  const names = [...LIBRARY_NAMES, ...OTHER_NAMES];
  const keys = STEMS.flatMap((stem) => names.map((name) => stem + name));
  return DATABASES.flatMap((db) => keys.map((key) => ({ db, key, expires: rng.below(2) === 0 })));
}

async function reset(admin: Redis): Promise<void> {
  await admin.config('SET', 'maxmemory', 0);
  await admin.flushall();
  const { rules } = JSON.parse(String(await admin.call('KEYRULES', 'LIST')));
  const declared = rules.filter(({ source }: { source: string }) => source === 'declared');
  for (const name of new Set<string>(declared.map((rule: { name: string }) => rule.name))) {
    await admin.call('KEYRULES', 'FORGET', name);
  }
}

/** Every write, as a command and in a script, and every kind of declaration. */
function drawAttempts(rng: Rng, keys: readonly DrawnKey[]): string[][] {
  const anyKey = (): string => keys[rng.below(keys.length)]!.key;
  const writes = WRITE_COMMANDS.map((command) =>
    randomCall(command, 'drawn', rng).map((word) => (word.startsWith('{drawn}') ? anyKey() : word)),
  );
  const scripts = writes.map((args) => ['EVAL', 'return redis.call(unpack(ARGV))', '0', ...args]);
  const declarations = DECLARED_KINDS.flatMap((kind) =>
    [...PREFIXES, DEFAULT_COUNTERS, anyKey()].map((name) => ['KEYRULES', 'DECLARE', kind, name]),
  );
  const orders = [
    ['KEYRULES', 'FORGET', PREFIXES[rng.below(PREFIXES.length)]!],
    ['CONFIG', 'SET', 'cache-prefixes', '', 'kept-prefixes', ''],
  ];
  return [...writes, ...scripts, ...declarations, ...orders];
}

async function tryEverything(admin: Redis, rng: Rng, keys: readonly DrawnKey[]): Promise<void> {
  const rights = RESTRICTED_USERS[rng.below(RESTRICTED_USERS.length)]!;
  await admin.call('ACL', 'SETUSER', 'limited', 'reset', 'on', '>pw', ...rights.split(' '));
  const user = connect(0, 'limited');
  const attempts = drawAttempts(rng, keys);
  await Promise.allSettled(attempts.map(([name, ...args]) => user.call(name!, ...args)));
  if (!rights.includes('db=2')) return;
  // In its own database, this user may declare. That must not expose the keys of other databases.
  await user.select(2);
  for (const prefix of PREFIXES) await user.call('KEYRULES', 'DECLARE', 'counters', prefix);
}

/** Writes kept keys until one is refused. */
async function fill(admin: Redis): Promise<void> {
  await admin.call('KEYRULES', 'DECLARE', 'kept', 'filler:');
  await admin.config('SET', 'maxmemory', MAXMEMORY);
  const writeAll = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) await admin.set(`filler:${n}`, FILLER);
  };
  await expect(writeAll()).rejects.toThrow('OOM');
}

const SEEDS = Array.from({ length: tries(120) }, (_, n) => FUZZ_SEED + n);

test.each(SEEDS)('exactly the evictable keys make room, with seed %i', async (seed) => {
  const rng = new Rng(seed);
  const clients = DATABASES.map((db) => connect(db));
  const admin = clients[0]!;
  await reset(admin);
  const rules = drawRules(rng);
  const prefixes = ['cache-prefixes', rules.cache.join(' '), 'kept-prefixes', rules.kept.join(' ')];
  await admin.call('CONFIG', 'SET', 'maxmemory-policy', rules.policy, ...prefixes);
  for (const declaration of rules.declared) await admin.call('KEYRULES', 'DECLARE', ...declaration);
  const keys = drawKeys(rng);
  await Promise.all(
    keys.map(({ db, key, expires }) =>
      clients[db]!.call('SET', key, 'value', ...(expires ? ['EX', '9000'] : [])),
    ),
  );
  await tryEverything(admin, rng, keys);
  await fill(admin);

  const exists = await Promise.all(keys.map(({ db, key }) => clients[db]!.exists(key)));
  const lost = keys.filter((key, at) => exists[at] === 0 && !isEvictable(key, rules));
  const spared = keys.filter((key, at) => exists[at] === 1 && isEvictable(key, rules));
  expect({ lost, spared }, JSON.stringify(rules)).toEqual({ lost: [], spared: [] });
});
