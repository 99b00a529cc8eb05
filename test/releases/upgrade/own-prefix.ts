// Checks that the queues in a release's data get key rules, and survive eviction. The fixtures use
// the default prefixes, so the check copies their queues under another prefix first.

import { Redis } from 'ioredis';
import { expect } from 'vitest';
import { KEY_RULES_LEVEL } from '../../../src/base/feature-levels.js';
import type { KeyRulesReport } from '../../../src/base/reports/inspection.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

/** The flag with which the node must start. */
export const BEFORE_KEY_RULES = `-max-feature-level=${KEY_RULES_LEVEL - 1}`;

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
  await redis.config('SET', 'max-feature-level', KEY_RULES_LEVEL);
  await eventually('the queues have rules', async () => {
    const reply = await ask(port, 'KEYRULES LIST');
    const { rules } = (reply.startsWith('{') ? JSON.parse(reply) : { rules: [] }) as KeyRulesReport;
    const names = rules.filter(({ kind }) => kind === 'queue').map(({ name }) => name);
    return queues.every((queue) => names.includes(`own:${queue}`));
  });
  await redis.config('SET', 'maxmemory-policy', 'allkeys-random', 'maxmemory', 1);
  await eventually('the cache is evicted', async () => (await redis.exists('own:cached')) === 0);
  await eventually('nothing else can be evicted', async () => {
    const { rules } = JSON.parse(await ask(port, 'KEYRULES LIST')) as KeyRulesReport;
    return rules.find(({ source }) => source === 'none')!.keys === 0;
  });
  expect(await redis.exists(...keys)).toBe(keys.length);
  redis.disconnect();
}
