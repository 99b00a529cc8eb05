// Checks that the queues in a release's data survive eviction. Most fixtures use the default
// prefixes, which have built-in rules, so the check also copies their queues under another prefix.

import { Redis } from 'ioredis';
import { expect } from 'vitest';
import type { KeyRulesReport } from '../../../src/base/reports/inspection.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

export async function keyRulesAt(port: number): Promise<KeyRulesReport['rules']> {
  return (JSON.parse(await ask(port, 'KEYRULES LIST')) as KeyRulesReport).rules;
}

/** `queues` are prefixes without `helios:`, such as `mail:{q}:`. The check evicts all other keys. */
export async function expectQueuesKept(port: number, queues: readonly string[]): Promise<void> {
  const redis = new Redis({ port, protocol: 2 });
  const keys: string[] = [];
  const copying = redis.multi();
  for (const queue of queues) {
    const found = await redis.keys(`helios:${queue}*`);
    expect(found).not.toEqual([]);
    for (const key of found) {
      const copy = key.replace('helios:', 'own:');
      // A key that expires during the check would look evicted.
      copying.persist(key).copy(key, copy);
      keys.push(key, copy);
    }
  }
  await copying.set('own:cached', 'page').exec();
  await redis.config('SET', 'maxmemory-policy', 'allkeys-random', 'maxmemory', 1);
  await eventually('the cache is evicted', async () => (await redis.exists('own:cached')) === 0);
  await eventually('nothing else can be evicted', async () => {
    return (await keyRulesAt(port)).find(({ source }) => source === 'none')!.keys === 0;
  });
  expect(await redis.exists(...keys)).toBe(keys.length);
  redis.disconnect();
}
