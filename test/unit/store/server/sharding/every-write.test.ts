// Every write command runs after its keys were copied and before the slot is frozen. The target
// must end up with the same data as an unsharded reference.

import { expect, it } from 'vitest';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { type Command, FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { SlotMigration } from '../../../../../src/store/server/sharding/slot-migration.js';
import { fixtureFor, randomCall, WRITE_COMMANDS } from '../../../../harness/every-write.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { sampleOf } from '../../../../harness/scale.js';
import { dumpExactly } from '../../storage/rdb/contents.js';
import { hostOf, twoShards } from './two-shards.js';

/** Each call has keys of its own, so that no call can hide what another one fails to mark. */
const TAGS = Array.from({ length: 40 }, (_, number) => `call-${number}`);

function contentsOf({ machine }: LoneMachine): string[] {
  const lines = machine.keyspace.databases.flatMap(({ index }) =>
    [...dumpExactly(machine.keyspace, index)].map((entry) => `${index} ${entry.join(' ')}`),
  );
  return lines.sort();
}

async function migrateDuring(command: Command): Promise<void> {
  const [source, target] = twoShards(FEATURE_LEVEL);
  const reference = new LoneMachine();
  reference.raise(FEATURE_LEVEL);
  const write = (args: string[]): void => {
    // The index of an entry seeds commands such as SPOP.
    while (reference.machine.appliedIndex < source.machine.appliedIndex) reference.write('DBSIZE');
    for (const each of [source, reference]) each.write(...args);
  };
  const tags = command.keys.length > 0 ? TAGS : TAGS.slice(0, 3);
  tags.flatMap((tag) => fixtureFor(command, tag)).forEach(write);
  const before = contentsOf(reference).join();
  const rng = new Rng(1);
  const host = hostOf(source, target, (step) => {
    if (step !== 'freeze') return;
    for (const each of [source, target, reference]) each.time += 10;
    for (const tag of tags) write(randomCall(command, tag, rng));
  });
  await host.write('move', 'B', tags.map(keySlot).join());
  await new SlotMigration(host).run();

  expect(source.machine.slots.given).toHaveLength(1);
  const expected = contentsOf(reference);
  expect(expected.join() !== before, 'a generated call changes the data').toBe(true);
  expect(contentsOf(target)).toEqual(expected);
}

it.each(sampleOf(WRITE_COMMANDS))('$name during a migration reaches the target', migrateDuring);
