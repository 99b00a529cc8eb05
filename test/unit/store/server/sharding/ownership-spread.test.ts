// Subscribers are redirected only once the other shards know the new owner.

import { expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import type { Gossip } from '../../../../../src/store/server/sharding/host.js';
import { awaitOwnershipSpread } from '../../../../../src/store/server/sharding/ownership-spread.js';
import { hostOf, twoShards } from './two-shards.js';

it('awaitOwnershipSpread polls each shard until it reports the new slot owner, and skips failing shards', async () => {
  const [source, target] = twoShards(FEATURE_LEVEL);
  const host = hostOf(source, target, () => {});
  const map = host.slots.map!;
  const answers = [map.dump()];
  map.set(7, 'B', 2);
  answers.push(map.dump());
  map.shards.set('failing', { id: 'failing', members: [] });
  map.shards.set('down', { id: 'down', members: [], isUnreachable: true });
  const asked: string[] = [];
  host.exchangeGossip = async (shard) => {
    asked.push(shard);
    if (shard !== 'B') throw new Error('connection refused');
    return { map: answers.shift() } as Gossip;
  };
  await awaitOwnershipSpread(host, 7);
  expect(asked).toEqual(['B', 'failing', 'B']);
});
