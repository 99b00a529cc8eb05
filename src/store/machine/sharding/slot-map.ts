// Which group owns which slot, as far as this group knows, and where the members of the other
// groups are. Each change of an owner has a higher epoch, so news that arrive late change nothing.

import { formatSlots, rangesOf, SLOTS } from '../../../base/key-slot.js';

/** A member of a group, as clients and other groups reach it. */
export interface MemberLocation {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** 0 for none. */
  readonly tlsPort: number;
  /** Where the members of its own group reach it. */
  readonly peerPort: number;
}

export interface ShardLocation {
  readonly id: string;
  /** The leader first. */
  readonly members: readonly MemberLocation[];
}

/** Slots from the first to the second, their group (empty for none) and its epoch. */
export type Owned = readonly [from: number, to: number, group: string, epoch: number];

export class SlotMap {
  readonly groups = new Map<string, ShardLocation>();
  readonly #owners: string[] = new Array<string>(SLOTS).fill('');
  readonly #epochs: number[] = new Array<number>(SLOTS).fill(0);
  /** Groups tell each other the map every second. Null after a change. */
  #dump: readonly Owned[] | null = null;

  constructor(owned: Iterable<Owned> = [], groups: Iterable<ShardLocation> = []) {
    for (const group of groups) this.groups.set(group.id, group);
    for (const [from, to, group, epoch] of owned) {
      for (let slot = from; slot <= to; slot++) this.set(slot, group, epoch);
    }
  }

  /** Empty if nobody owns the slot. */
  ownerOf(slot: number): string {
    return this.#owners[slot]!;
  }

  epochOf(slot: number): number {
    return this.#epochs[slot]!;
  }

  /** Every change of an owner that is known here has this epoch at most. */
  get lastEpoch(): number {
    return Math.max(...this.#epochs);
  }

  set(slot: number, group: string, epoch: number): void {
    this.#owners[slot] = group;
    this.#epochs[slot] = epoch;
    this.#dump = null;
  }

  slotsOf(group: string): readonly number[] {
    return [...this.#owners.keys()].filter((slot) => this.#owners[slot] === group);
  }

  /** `0-100,200` */
  textOf(group: string): string {
    return formatSlots(this.slotsOf(group));
  }

  /** Those that own slots, each with its ranges, in the order of the slots. */
  shares(): ReadonlyMap<string, readonly (readonly [number, number])[]> {
    const names = new Set(this.#owners);
    names.delete('');
    return new Map([...names].map((group) => [group, rangesOf(this.slotsOf(group))]));
  }

  dump(): readonly Owned[] {
    if (this.#dump !== null) return this.#dump;
    const owned: [number, number, string, number][] = [];
    for (let slot = 0; slot < SLOTS; slot++) {
      const last = owned.at(-1);
      const group = this.#owners[slot]!;
      const epoch = this.#epochs[slot]!;
      if (last?.[2] === group && last[3] === epoch) last[1] = slot;
      else owned.push([slot, slot, group, epoch]);
    }
    this.#dump = owned;
    return owned;
  }
}
