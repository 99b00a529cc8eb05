// Waits until the other shards know who owns a slot. ioredis reacts to `sunsubscribe` by asking one
// random node for the slot map, and never subscribes again if that node names the old owner.

import { pause, settledWithin } from '../../../platform/time/deadline.js';
import type { ShardsHost } from './host.js';

const WAIT_MS_MAX = 2000;
const POLL_MS = 20;

/** Never rejects. Shards that do not answer are skipped. */
export async function awaitOwnershipSpread(host: ShardsHost, slot: number): Promise<void> {
  const { map } = host.slots;
  if (map === null) return;
  const { clock } = host.server;
  const epoch = map.epochOf(slot);
  const deadline = clock.monotonic() + WAIT_MS_MAX;
  const poll = async (shard: string): Promise<void> => {
    while (clock.monotonic() < deadline) {
      const news = await host.exchangeGossip(shard);
      if (news.map.some(([from, to, , at]) => from <= slot && slot <= to && at >= epoch)) return;
      await pause(clock, POLL_MS);
    }
  };
  const reachable = [...map.shards.values()].filter(({ isUnreachable }) => !isUnreachable);
  await settledWithin(clock, Promise.allSettled(reachable.map(({ id }) => poll(id))), WAIT_MS_MAX);
}
