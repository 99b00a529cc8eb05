// Removal and recovery in the log, at feature level 5 and as 0.4.0 applies them.

import { describe, expect, it } from 'vitest';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import type { LoneMachine } from '../../../../harness/lone-machine.js';
import { twoShards } from '../../server/sharding/two-shards.js';

function apply(shard: LoneMachine, ...steps: readonly string[]): void {
  for (const step of steps) shard.writeOwn(0, SLOTS_COMMAND, ...step.split(' '));
}

describe.each([4, 5])('at feature level %i', (level) => {
  const isNew = level === 5;

  it(`a removed shard ${isNew ? 'keeps' : 'drops'} its slot map`, () => {
    const [, removed] = twoShards(level);
    apply(removed, 'leave');
    expect(removed.machine.slots.map !== null).toBe(isNew);
  });

  it(`a recovery ${isNew ? 'keeps' : 'drops'} a fully imported slot`, () => {
    const [, target] = twoShards(level);
    apply(target, 'begin 1 A 7', 'complete 1 A 0');
    target.machine.slots.disownAfterRecovery();
    expect(target.machine.slots.old.has(7)).toBe(!isNew);
  });

  it(`a late slot handover ${isNew ? 'yields to' : 'overrides'} a newer claim by another shard`, () => {
    const [, target] = twoShards(level);
    apply(target, 'begin 1 A 7', 'complete 1 A 0', 'learn [[7,7,"C",1001]]', 'take 1 A 2 7');
    expect(target.machine.slots.owns(7)).toBe(!isNew);
  });

  it(`snapshots have ${isNew ? 'the' : 'no'} extra fields for tombstones, lost slots and stalls`, () => {
    const [source] = twoShards(level);
    const { slots } = source.machine;
    const released = Object.keys(slots.dump()!);
    apply(source, 'move B 7', 'freeze 1', 'give 1', 'condition slow dr', 'lost A 7');
    apply(source, 'group {"id":"C","members":[],"level":5}', 'forget C');
    slots.load(JSON.parse(JSON.stringify(slots.dump())));
    const added = Object.keys(slots.dump()!).filter((field) => !released.includes(field));
    expect(added).toEqual(
      isNew ? ['tombstones', 'decisions', 'lost', 'stall', 'laggingReplicas'] : [],
    );
  });
});
