// The profile `removal`: an operator removes a running or stopped shard at any step of a migration.
// No acknowledged key is lost, and a removed shard neither accepts writes nor reappears.

import { expect } from './episode.js';
import {
  InterruptedMigration,
  LOGIN,
  MIGRATING_TAG,
  type SimShard,
  STEP_COUNT,
} from './interrupted-migration.js';
import { TAGS } from './slot-groups.js';

/** Several rounds of gossip. */
const GOSSIP_MS = 2500;

export class RemovalRun extends InterruptedMigration {
  protected async interrupt(): Promise<void> {
    const [first, removed, third] = this.shards;
    const id = removed.slots.self;
    await this.startWriters();
    await this.advanceTo(this.rng.below(STEP_COUNT), 'removal');
    this.#maybeCrash(removed);
    for (const { contact } of this.pick([first, third], [third, first])) {
      await this.ask(contact, `GROUPS REMOVE ${id}`);
    }
    await this.start(removed);
    await this.settle();
    await this.runFor(GOSSIP_MS, () => false);
    this.stopWriters();
    for (const tag of TAGS) await this.expectIntact(tag);

    // The removal may have been refused, so the operator drains the shard and tries again.
    await this.migrate(MIGRATING_TAG, first);
    this.#maybeCrash(removed);
    await this.removeEverywhere(id, [first, third]);
    await this.start(removed);
    await this.runFor(GOSSIP_MS, () => false);
    this.#maybeCrash(removed);
    await this.start(removed);
    const reply = await this.ask(removed.contact, `SET {${MIGRATING_TAG}}late x`);
    expect(/^-(MOVED|CLUSTERDOWN)/.test(reply), `a removed shard answers a write with ${reply}`);
    const isKnownTo = ({ slots }: SimShard): boolean => slots.map!.shards.has(id);
    expect(![first, third].some(isKnownTo), 'a removed shard has reappeared');
    await this.until('a shard does not learn of its removal', () => removed.slots.isRemoved);

    await this.retryUntilDone(this.pick(first, third), `GROUPS ADD ${removed.address} ${LOGIN}`);
    await this.until('a shard that was added again does not rejoin', () =>
      [first, third].every(isKnownTo),
    );
    await this.migrate(MIGRATING_TAG, removed);
    await this.expectIntact(MIGRATING_TAG);
  }

  #maybeCrash({ hosts }: SimShard): void {
    if (this.rng.below(2) === 0) for (const host of hosts) host.crash(false);
  }
}
