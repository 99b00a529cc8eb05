// Ends the subscriptions to shard channels whose slot has left this shard. The `sunsubscribe`
// message tells clients to subscribe again at the new owner.

import { keySlot, SLOTS } from '../../../base/protocol/key-slot.js';
import type { OwnedRange } from '../../machine/sharding/slot-map.js';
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
  /** Slots that have left, and whose subscribers have not been told yet. */
  const pending = new Set<ReadonlySet<number>>();
  const drop = (lost: ReadonlySet<number>): void => {
    if (!pending.delete(lost)) return;
    const steps = subscriptions.dropShardChannels((channel) => lost.has(keySlot(channel)));
    LongWork.of(server).do(steps, () => {});
  };
  const dropWhenKnown = async (lost: ReadonlySet<number>): Promise<void> => {
    const shards = Shards.of(server);
    // The slots of one migration change owner together.
    const [sample] = lost;
    if (shards !== null) await awaitOwnershipSpread(shards, sample!);
    drop(lost);
  };
  let known = ownershipOf(slots);
  slots.onChange(() => {
    const before = known;
    known = ownershipOf(slots);
    const hasChanged = known.owners !== before.owners || known.lost !== before.lost;
    const lost = hasChanged && subscriptions.shardChannels > 0 ? lostSlots(slots, before) : null;
    if (lost !== null && lost.size > 0) {
      pending.add(lost);
      server.clock.endOfTurn(() => void dropWhenKnown(lost));
    }
    // Subscribers have missed messages even if their slot returns. They are told before it does,
    // so that no new subscription is ended.
    const returns = (slot: number): boolean =>
      slots.owns(slot) || slots.arriving?.slots.has(slot) === true;
    for (const each of pending) {
      if ([...each].some(returns)) server.clock.endOfTurn(() => drop(each));
    }
  });
}

interface Ownership extends Pick<Slots, 'self' | 'lost'> {
  /** Undefined if the cluster is unsharded, so that this shard serves every slot. */
  readonly owners: readonly OwnedRange[] | undefined;
}

function ownershipOf({ self, lost, map }: Slots): Ownership {
  return { self, lost, owners: map?.dump() };
}

function lostSlots(slots: Slots, before: Ownership): ReadonlySet<number> {
  const { map } = slots;
  const lost = new Set<number>();
  if (map === null) return lost;
  for (const [first, last, owner, epoch] of before.owners ?? [[0, SLOTS - 1, '', 0] as const]) {
    // The slots of a recovered shard have no owner until its claim, and keep their subscribers.
    if (owner !== before.self && owner !== '') continue;
    for (let slot = first; slot <= last; slot++) {
      const hasLeft = !slots.owns(slot) && (map.ownerOf(slot) !== '' || slots.lost.has(slot));
      // A snapshot can skip a migration and the migration back.
      const wasAway = owner !== '' && map.epochOf(slot) !== epoch;
      if (hasLeft || wasAway) lost.add(slot);
    }
  }
  return lost;
}
