// Ends the subscriptions to shard channels whose slot has left this shard. The `sunsubscribe`
// message tells clients to subscribe again at the new owner.

import { keySlot, SLOTS } from '../../../base/key-slot.js';
import type { Owned } from '../../machine/sharding/slot-map.js';
import type { Slots } from '../../machine/sharding/slots.js';
import { LongWork } from '../long-work.js';
import type { Server } from '../server.js';
import { awaitOwnershipSpread } from '../sharding/ownership-spread.js';
import { Shards } from '../sharding/shards.js';

interface ShardSubscriptions {
  readonly shardChannels: number;
  dropShardChannels(test: (channel: string) => boolean): Iterator<void, void>;
}

export function followMigrations(server: Server, subscriptions: ShardSubscriptions): void {
  const { slots } = server.group.machine;
  const drop = async (lost: ReadonlySet<number>): Promise<void> => {
    const shards = Shards.of(server);
    // The slots of one migration change owner together.
    const [sample] = lost;
    if (shards !== null) await awaitOwnershipSpread(shards, sample!);
    // A slot may have returned meanwhile.
    const isGone = (slot: number): boolean => lost.has(slot) && !slots.owns(slot);
    const steps = subscriptions.dropShardChannels((channel) => isGone(keySlot(channel)));
    LongWork.of(server).do(steps, () => {});
  };
  let owners = slots.map?.dump();
  slots.onChange(() => {
    const before = owners;
    owners = slots.map?.dump();
    if (owners === before || owners === undefined || subscriptions.shardChannels === 0) return;
    const lost = lostSlots(slots, before);
    if (lost.size > 0) server.clock.endOfTurn(() => void drop(lost));
  });
}

/** `before` is undefined if the cluster was unsharded, so that this shard served every slot. */
function lostSlots(slots: Slots, before: readonly Owned[] | undefined): ReadonlySet<number> {
  const lost = new Set<number>();
  for (const [first, last, owner] of before ?? [[0, SLOTS - 1, slots.self] as const]) {
    if (owner !== slots.self) continue;
    for (let slot = first; slot <= last; slot++) if (!slots.owns(slot)) lost.add(slot);
  }
  return lost;
}
