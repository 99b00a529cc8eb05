// The profile `recovery`: the source of a migration, its target or both lose their read replica at
// one step and their voters at a later one. The replicas are then promoted. A key that is older
// than a replica's lag is either intact or in a slot that is reported as lost, and the old voters
// stay fenced.

import { parseSlots } from '../../../src/base/protocol/key-slot.js';
import { expect, OK, partitionHosts } from './episode.js';
import type { SimHost } from './host.js';
import {
  InterruptedMigration,
  keyOf,
  LOGIN,
  MIGRATING_TAG,
  SimShard,
  STEP_COUNT,
} from './interrupted-migration.js';
import { NODE_REMOVED_EVENT } from './log-failures.js';
import { slotOf, TAGS } from './slot-groups.js';

interface FailedShard {
  readonly shard: SimShard;
  readonly formerId: string;
  /** The hash tag of a slot that stays on this shard. */
  readonly residentTag: string;
  readonly voters: readonly SimHost[];
  readonly replica: SimHost;
}

export class RecoveryRun extends InterruptedMigration {
  protected async interrupt(): Promise<void> {
    const [first, second, third] = this.shards;
    await this.migrate('c', second);
    await this.migrate('d', third);
    const both = [failedShardOf(first, 'b'), failedShardOf(second, 'c')];
    const victims = this.pick(both.slice(0, 1), both.slice(1), both.slice(1), both);
    await this.startWriters();
    await this.until('a replica lacks the first keys', () =>
      victims.every((victim) => this.keysOf(MIGRATING_TAG, this.#lagStart(victim)).length > 0),
    );
    const hasLag = await this.#loseVoters(victims);
    for (const { shard, replica } of victims)
      await this.retryUntilDone(shard, `RAFT.RECOVER ${replica.id}`);
    for (const victim of victims) await this.#claim(victim, victims);

    const lagStart = Math.min(...victims.map((victim) => this.#lagStart(victim)));
    const loser = await this.#awaitVerdict();
    expect(hasLag || loser === undefined, 'a slot is lost although no replica was behind');
    this.count(loser === undefined ? 'recovery without loss' : 'recovery with a lost slot');
    for (const tag of TAGS) {
      if (tag !== MIGRATING_TAG || loser === undefined) await this.expectIntact(tag, lagStart);
    }
    if (loser !== undefined) await this.#acceptLoss(loser);
    for (const { formerId } of victims) await this.removeEverywhere(formerId, this.shards);
    await this.settle();
    await this.migrate(MIGRATING_TAG, third);
    await this.#checkFence(this.pick(...victims));
  }

  /** Resolves with false if the replicas have every entry that the voters have committed. */
  async #loseVoters(victims: readonly FailedShard[]): Promise<boolean> {
    const lagFrom = this.rng.below(STEP_COUNT);
    const isPartitioned = this.rng.below(3) > 0;
    await this.advanceTo(lagFrom, isPartitioned ? 'replica partitioned' : 'voters lost');
    if (isPartitioned) {
      for (const { voters, replica } of victims) partitionHosts(this.net, voters, [replica]);
      await this.advanceTo(lagFrom + this.rng.below(STEP_COUNT - lagFrom), 'voters lost');
    }
    const committed = victims.map(({ voters }) =>
      Math.max(...voters.map(({ active }) => active!.components!.core.commitIndex)),
    );
    for (const { shard, voters, replica } of victims) {
      for (const voter of voters) voter.crash(false);
      shard.hosts = [replica];
    }
    await this.runFor(200, () => false);
    this.stopWriters();
    return victims.some(
      ({ replica }, at) => replica.active!.components!.core.lastIndex < committed[at]!,
    );
  }

  /** When the newest write that the replica has was sent, in microseconds. */
  #lagStart({ replica, residentTag }: FailedShard): number {
    const database = replica.active!.components!.machine.keyspace.database(0);
    const newest = this.acknowledged.findLast((operation) => {
      const key = keyOf(operation);
      return key.startsWith(`{${residentTag}}`) && database.peek(key, 0) !== undefined;
    });
    return newest?.invokedAt ?? 0;
  }

  /** Follows the manual if RAFT.RECOVER could not claim the slots by itself. */
  async #claim(
    { shard, residentTag }: FailedShard,
    victims: readonly FailedShard[],
  ): Promise<void> {
    const other = victims.find((each) => each.shard !== shard);
    const options = other === undefined ? LOGIN : `FORCE WITH ${other.shard.address} ${LOGIN}`;
    const hasClaimed = (): boolean => shard.slots.owns(slotOf(residentTag));
    for (let attempt = 0; attempt < 5 && !hasClaimed(); attempt++) {
      await this.ask(shard.contact, `GROUPS CLAIM ${options}`);
    }
    expect(hasClaimed(), 'a recovered shard cannot claim its slots');
  }

  /** Resolves with the shard that reports the migrating slot as lost, if the slot is not served. */
  async #awaitVerdict(): Promise<SimShard | undefined> {
    for (const shard of this.shards) {
      const [, lost = ''] =
        /lost=(\S+)/.exec(await this.retryUntilDone(shard, 'GROUPS STATUS')) ?? [];
      if (parseSlots(lost)?.includes(slotOf(MIGRATING_TAG))) return shard;
    }
    await this.until(
      'a slot is neither served nor reported as lost',
      () => this.ownersOf(MIGRATING_TAG).length > 0,
    );
    return undefined;
  }

  async #acceptLoss(shard: SimShard): Promise<void> {
    const claim = `GROUPS CLAIM ${slotOf(MIGRATING_TAG)}`;
    await this.ask(shard.contact, claim);
    expect(this.ownersOf(MIGRATING_TAG).length === 0, 'a lost slot is served without FORCE');
    await this.retryUntilDone(shard, `${claim} FORCE`);
  }

  /** The old voters return, meet the new timeline, and restart where they cannot reach it. */
  async #checkFence({ voters, replica, residentTag }: FailedShard): Promise<void> {
    const others = this.shards.flatMap(({ hosts }) => hosts).filter((host) => host !== replica);
    this.expectedErrors.add(NODE_REMOVED_EVENT);
    this.net.heal();
    partitionHosts(this.net, voters, others);
    for (const voter of voters) voter.start();
    await this.until('an old voter is not fenced', () =>
      voters.every(
        ({ active }) => active?.components?.supervisor.members.status().fence !== undefined,
      ),
    );
    partitionHosts(this.net, voters, [replica]);
    for (const voter of voters) {
      voter.crash(this.rng.below(2) === 0);
      this.startWithin(voter, 10);
    }
    await this.until('a fenced voter does not start', () =>
      voters.every(({ active }) => active?.ready),
    );
    await this.runFor(3 * this.options.electionMs, () => new SimShard(voters).isServing);
    const reply = await this.ask(voters[0]!, `SET {${residentTag}}fenced x`);
    expect(reply !== OK, 'a fenced voter accepts a write after a restart');
  }
}

function failedShardOf(shard: SimShard, residentTag: string): FailedShard {
  const { hosts, slots } = shard;
  return {
    shard,
    residentTag,
    formerId: slots.self,
    voters: hosts.slice(0, -1),
    replica: hosts.at(-1)!,
  };
}
