// The run of the profile `scan`. Under the faults of `slots`, scripts page through the keys and
// write what they find, while a rolling upgrade raises the feature level. A digest mismatch at
// any snapshot fails the run.

import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import type { Machine } from '../../../src/store/machine/machine.js';
import { SETTLE_MS } from './episode.js';
import { MovingSlotsRun } from './moving-slots.js';
import { type SlotGroup, TAGS } from './slot-groups.js';

/** ARGV: the prefix of the keys that the script creates and deletes, and a number. */
const SCAN_SCRIPT = `
local cursor, trail = unpack(redis.call('HMGET', KEYS[1], 'cursor', 'trail'))
local page = redis.call('SCAN', cursor or 0, 'COUNT', 7)
for _, key in ipairs(page[2]) do
  if key:find(ARGV[1], 1, true) and math.random(2) == 1 then redis.call('DEL', key) end
end
redis.call('SET', ARGV[1] .. ARGV[2], '')
trail = redis.sha1hex((trail or '') .. table.concat(page[2]) .. redis.call('RANDOMKEY'))
return redis.call('HSET', KEYS[1], 'cursor', page[1], 'trail', trail)`;

export class ScanningScriptsRun extends MovingSlotsRun {
  readonly #hosts = this.groups.flatMap(({ hosts }) => hosts);

  constructor(seed: number, durationMs: number) {
    super(seed, durationMs, 'scan');
    for (const host of this.#hosts) host.featureLevel = FLOOR_LEVEL;
  }

  protected override startOperators(): void {
    super.startOperators();
    this.repeat(40, () => this.#step());
    for (const host of this.#hosts) {
      this.later(this.rng.below(Math.ceil(this.options.durationMs / 4)), () => {
        host.featureLevel = FEATURE_LEVEL;
        host.crash(false);
        this.startWithin(host, 100);
      });
    }
  }

  protected override async conclude(): Promise<void> {
    // One member of each shard must get its layout back from its snapshot and log.
    for (const { hosts } of this.groups) {
      hosts[1]!.crash(false);
      this.startWithin(hosts[1]!, 100);
    }
    const isUpgraded = (): boolean => this.groups.every(hasFinishedUpgrade);
    await this.runFor(SETTLE_MS, isUpgraded);
    if (!isUpgraded()) this.fail('the members do not settle at the new feature level');
    for (const group of this.groups) {
      const layouts = new Set(machinesOf(group).map(layoutOf));
      if (layouts.size > 1) this.fail('members have different key table layouts');
    }
  }

  #step(): void {
    const at = this.rng.below(TAGS.length);
    const owner = this.groups.find(({ owned }) => owned[at]);
    if (owner === undefined) return;
    const tag = `{${TAGS[at]}}`;
    const number = String(this.rng.below(1000));
    this.count(`scan step at level ${owner.mostCurrent?.machine.level ?? 'unknown'}`);
    this.write(owner, ['EVAL', SCAN_SCRIPT, '1', `${tag}scan`, `${tag}token:`, number], 0);
  }
}

function machinesOf({ hosts }: SlotGroup): readonly Machine[] {
  return hosts.flatMap(({ active }) => active?.components?.machine ?? []);
}

function hasFinishedUpgrade(group: SlotGroup): boolean {
  return group.isSettled && machinesOf(group).every(({ level }) => level === FEATURE_LEVEL);
}

function layoutOf({ keyspace }: Machine): string {
  const { table } = keyspace.database(0);
  return [Array.from(table.walk(), (slot) => table.keyAt(slot)), table.freeSlots].join();
}
