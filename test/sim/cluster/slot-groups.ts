// The shards of the profile `slots`: what their members have applied, and who owned which slot
// when.

import { keySlot } from '../../../src/base/protocol/key-slot.js';
import type { MemberComponents } from '../../../src/store/member/assemble.js';
import type { SimHost } from './host.js';
import { RESP_PORT } from './node-config.js';

/** Hash tags, one for each migrating slot. */
export const TAGS = ['a', 'b', 'c', 'd'];
export const SLOTS = TAGS.map(slotOf);

export function slotOf(tag: string): number {
  return keySlot(`{${tag}}`);
}

export class SlotGroup {
  readonly hosts: readonly SimHost[];
  /** The last entry that any member has applied. */
  index = 0;
  /** History of which SLOTS the shard owned, with start times in microseconds. */
  readonly #owned = [{ from: 0, slots: SLOTS.map(() => false) }];

  constructor(hosts: readonly SimHost[]) {
    this.hosts = hosts;
  }

  /** Which SLOTS the shard owns as of the last applied entry. */
  get owned(): readonly boolean[] {
    return this.#owned.at(-1)!.slots;
  }

  /** Empty while the shard has not joined or no member runs. */
  get id(): string {
    return this.mostCurrent?.machine.slots.self ?? '';
  }

  get address(): string {
    return `${this.hosts[0]!.address}:${RESP_PORT}`;
  }

  /** The member with the highest applied index. */
  get mostCurrent(): MemberComponents | null {
    const all = this.hosts.flatMap(({ active }) => active?.components ?? []);
    all.sort((a, b) => b.machine.appliedIndex - a.machine.appliedIndex);
    return all[0] ?? null;
  }

  get leader(): SimHost | undefined {
    return this.hosts.find(({ active }) => active?.components?.core.role === 'leader');
  }

  get isServing(): boolean {
    return this.hosts.every(
      ({ process, active }) => process?.ready && active?.components?.core.leader !== '',
    );
  }

  /** True if all members are up to date and no migration is running. */
  get isSettled(): boolean {
    const isCurrent = ({ active }: SimHost) =>
      active!.components!.machine.appliedIndex >= this.index;
    return this.hasNoMigration && this.hosts.every(isCurrent);
  }

  /** True if all members run, and none of them knows of an unfinished migration. */
  get hasNoMigration(): boolean {
    return this.hosts.every(({ active }) => {
      const machine = active?.components?.machine;
      if (machine === undefined) return false;
      const { leaving, arriving, given, old } = machine.slots;
      return leaving === null && arriving === null && given.length + old.size === 0;
    });
  }

  /** Notes what a member has applied. */
  observe({ machine }: MemberComponents, now: number): void {
    if (machine.appliedIndex <= this.index) return;
    this.index = machine.appliedIndex;
    const slots = SLOTS.map((slot) => machine.slots.owns(slot));
    if (slots.join() !== this.owned.join()) this.#owned.push({ from: now, slots });
  }

  /** True if the shard owned the tag's slot at any time between `since` and `until`. */
  hasOwned(tag: string, since: number, until: number): boolean {
    return this.#owned.some(({ from, slots }, at) => {
      const to = this.#owned[at + 1]?.from ?? until;
      return slots[TAGS.indexOf(tag)] === true && from <= until && to >= since;
    });
  }

  describe(): string {
    const lines = this.hosts.map(({ address, active }) => {
      const components = active?.components;
      if (!components) return `${address} down`;
      const { leaving, arriving, given, old } = components.machine.slots;
      const moves = { leaving, arriving, given, old: old.size };
      return `${address} ${components.core.role} ${JSON.stringify(moves)}`;
    });
    return lines.join('\n');
  }
}
