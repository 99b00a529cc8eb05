// GROUPS REMOVE, on both sides. A removed shard redirects clients until it is added again. A shard
// that was unreachable learns of its removal from the reply to its next gossip.

import { formatSlots } from '../../../base/protocol/key-slot.js';
import { latestSlotOwners } from './claim.js';
import { collectGossip, type Gossip, requireFloor, type ShardsHost } from './host.js';
import { RefusedError } from './link.js';

export async function removeShard(host: ShardsHost, shard: string): Promise<void> {
  const { slots } = host;
  // Only the source of a migration may know that an unreachable shard has received slots.
  const answers = await collectGossip(host);
  const owned = latestSlotOwners(slots.map!, answers).slotsOf(shard);
  const running = answers.find(({ place }) => place.id === shard);
  if (owned.length > 0) {
    const remedy = running
      ? 'move them first'
      : `start or restore it, or abandon their keys with GROUPS CLAIM ${formatSlots(owned)} FORCE`;
    throw new RefusedError(`ERR the group owns ${owned.length} slots: ${remedy}`);
  }
  if (running !== undefined) {
    requireFloor(running.place);
    await host.tell(shard, 'leave', running.place.joinId ?? '');
  }
  await host.write('forget', shard);
  if (slots.map?.shards.size === 0) await host.write('leave');
}

/** Acts on a reply which says that this shard was removed. */
export async function acceptRemoval(host: ShardsHost, news: Gossip): Promise<void> {
  const { slots } = host;
  if (news.removedJoin !== slots.joinId) return;
  // The shard that claimed this shard's slots may be unknown here, and no longer gossips with it.
  for (const other of news.others) {
    if (!slots.map!.shards.has(other.id)) await host.write('group', JSON.stringify(other));
  }
  const isEmpty = slots.keyspace.size === 0 && slots.map!.slotsOf(slots.self).length === 0;
  if (isEmpty && !slots.isMigrating) await host.write('leave', news.removedJoin);
}
