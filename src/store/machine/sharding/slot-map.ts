// This shard's view of slot ownership, and the addresses of the other shards. Every change of owner
// raises the slot's epoch, so stale gossip has no effect.

import { formatSlots, SLOTS } from '../../../base/protocol/key-slot.js';

/** The address at which clients and other shards reach a member. */
export interface MemberLocation {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** 0 if TLS is off. */
  readonly tlsPort: number;
  /** The port for Raft traffic within its shard. */
  readonly peerPort: number;
  /** Its availability zone; empty or missing for none. */
  readonly zone?: string;
  /** True if its leader has no connection to it. */
  readonly isDown?: boolean;
  /** True if it knows no outside address of its own (server/sharding/addresses.ts). */
  readonly usesReachedHost?: boolean;
}

/** Nodes of 0.3.0 send none of the optional fields, but store them unchanged. */
export interface ShardLocation {
  readonly id: string;
  /** The leader first. */
  readonly members: readonly MemberLocation[];
  /** Its feature level. */
  readonly level?: number;
  /** True if it does not answer the gossip of the shard that holds this record. */
  readonly isUnreachable?: boolean;
  /** Changes each time the shard is added, so that an earlier removal no longer applies to it. */
  readonly joinId?: string | undefined;
}

/** An inclusive slot range, its owner (empty for none) and its epoch. */
export type OwnedRange = readonly [from: number, to: number, shard: string, epoch: number];

export class SlotMap {
  readonly shards = new Map<string, ShardLocation>();
  readonly #owners: string[] = new Array<string>(SLOTS).fill('');
  readonly #epochs: number[] = new Array<number>(SLOTS).fill(0);
  /** Cached because shards gossip the map every second. Null after a change. */
  #cachedRanges: readonly OwnedRange[] | null = null;

  constructor(owned: Iterable<OwnedRange> = [], shards: Iterable<ShardLocation> = []) {
    for (const shard of shards) this.shards.set(shard.id, shard);
    for (const [from, to, shard, epoch] of owned) {
      for (let slot = from; slot <= to; slot++) this.set(slot, shard, epoch);
    }
  }

  /** Empty if nobody owns the slot. */
  ownerOf(slot: number): string {
    return this.#owners[slot]!;
  }

  epochOf(slot: number): number {
    return this.#epochs[slot]!;
  }

  /** The highest epoch of any slot. */
  get lastEpoch(): number {
    return Math.max(...this.#epochs);
  }

  set(slot: number, shard: string, epoch: number): void {
    this.#owners[slot] = shard;
    this.#epochs[slot] = epoch;
    this.#cachedRanges = null;
  }

  slotsOf(shard: string): readonly number[] {
    return [...this.#owners.keys()].filter((slot) => this.#owners[slot] === shard);
  }

  /** Formats a shard's slots, such as `0-100,200`. */
  textOf(shard: string): string {
    return formatSlots(this.slotsOf(shard));
  }

  dump(): readonly OwnedRange[] {
    if (this.#cachedRanges !== null) return this.#cachedRanges;
    const owned: [number, number, string, number][] = [];
    for (let slot = 0; slot < SLOTS; slot++) {
      const last = owned.at(-1);
      const shard = this.#owners[slot]!;
      const epoch = this.#epochs[slot]!;
      if (last?.[2] === shard && last[3] === epoch) last[1] = slot;
      else owned.push([slot, slot, shard, epoch]);
    }
    this.#cachedRanges = owned;
    return owned;
  }
}
