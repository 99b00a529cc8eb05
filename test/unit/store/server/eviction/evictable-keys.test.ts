// Which keys without a rule are kept for their layout, inside and outside a cache prefix.

import { expect, test } from 'vitest';
import { KEY_RULES_LEVEL } from '../../../../../src/base/feature-levels.js';
import { evictionClasses } from '../../../../../src/store/server/eviction/evictable-keys.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

const OF_EXISTING_QUEUES = [
  'HSET {emails}:counts enqueued 1',
  'SET {emails}:job:a}:b payload',
  'HSET {nightly}:settings schedule:report 1',
  'SADD queues emails',
  'SADD schedules nightly',
];
const NAMED_LIKE_LIBRARY_KEYS = [
  'SET {first}:job:a:0 part',
  'HSET {q}:attempts a 1',
  'SET {q}:body:a:0 mail',
  'SET {cluster}:lock:a owner',
  `SET mail:proxy-key ${'ab'.repeat(32)}`,
];
const OTHERS = [
  'HSET {ann}:state name 1',
  'HSET {ann}:settings theme 1',
  'HSET {ann}:counts visits 1',
  'SET {l}:ip:192.0.2.1 3',
  'SADD ann:schedules monday',
];

/** Runs all the writes under `prefix`, and returns those whose key is kept. */
function keptWrites(prefix: string, cachePrefixes: string): string[] {
  const store = new LoneMachine();
  store.raise(KEY_RULES_LEVEL);
  store.write('CONFIG', 'SET', 'cache-prefixes', cachePrefixes);
  const lines = [...OF_EXISTING_QUEUES, ...NAMED_LIKE_LIBRARY_KEYS, ...OTHERS];
  for (const line of lines) store.write(...line.replace(' ', ` ${prefix}`).split(' '));
  const classOf = evictionClasses(store.machine, store.machine.keyspace.database(0));
  return lines.filter((line) => classOf(prefix + line.split(' ')[1]) === 'kept');
}

test.each(['', 'shop-', '{shop}:jobs:'])(
  'names keep the keys of old libraries under "%s"',
  (at) => {
    expect(keptWrites(at, '')).toEqual([...OF_EXISTING_QUEUES, ...NAMED_LIKE_LIBRARY_KEYS]);
  },
);

test('under a cache prefix, only a queue that exists keeps its keys', () => {
  expect(keptWrites('shop:', 'shop:')).toEqual(OF_EXISTING_QUEUES);
});
