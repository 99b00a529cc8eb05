// A change feed migrates with its slot, and exactly one shard reports each change.

import { rmSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { FEEDS_MAX } from '../../../../../src/store/commands/feeds/definition.js';
import { SlotMigration } from '../../../../../src/store/server/sharding/slot-migration.js';
import { FeedReader } from '../../../../harness/feed-reader.js';
import type { LoneMachine } from '../../../../harness/lone-machine.js';
import { plain } from '../../../../harness/plain-reply.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { hostOf, twoShards } from '../../server/sharding/two-shards.js';
import { entriesOf, eventsOf, machineWith, run, runAll } from './feed-machine.js';

const STREAM = '{a}events';
const CREATE = `FEED CREATE ${STREAM} PREFIX {a} VALUES 9`;
const SLOT = String(keySlot(STREAM));

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

/** Runs a migration up to the source's decision. Resolves with the reason if it is cancelled. */
async function migrate(
  source: LoneMachine,
  target: LoneMachine,
  beforeStep: (step: string) => void = () => {},
): Promise<string | undefined> {
  const host = hostOf(source, target, beforeStep);
  await host.write('move', 'B', SLOT);
  await new SlotMigration(host).run();
  return host.cancelled?.reason;
}

function take(target: LoneMachine): void {
  expect(plain(target.writeOwn(0, 'SLOTS', 'take', '1', 'A', '2', SLOT))).toBe('OK');
}

it.each(['begin', 'feeds', 'piece', 'freeze', 'complete', 'give'])(
  'reports each key once that expires or is evicted before the step %s',
  async (chosen) => {
    const [source, target] = twoShards(FLOOR_LEVEL);
    runAll(source, CREATE, 'HSETEX {a}hash PX 5 FIELDS 1 f v', 'SET {a}victim v');
    // More keys than the entries of the migration reclaim.
    source.pipeline(Array.from({ length: 900 }, (_, at) => ['SET', `{a}${at}`, 'v', 'PX', '5']));
    const reader = new FeedReader();
    await migrate(source, target, (step) => {
      for (const shard of step === chosen ? [source, target] : []) {
        shard.time += 10;
        run(shard, 'EVICT {a}victim');
      }
      reader.apply(entriesOf(source, STREAM, reader.lastId));
    });
    target.time += 10;
    take(target);
    for (let entry = 0; entry < 4; entry++) run(target, 'DEL {a}victim');
    reader.apply(entriesOf(target, STREAM, reader.lastId));
    expect(reader.keys).toEqual({});
    expect(reader.seq).toBe(3 * 900 + 4 + 2);
    expect(source.machine.feeds.definitions).toEqual([]);
    expect(target.machine.keyspace.bytes).toBeGreaterThan(4 * 2 ** 20);
  },
);

it('gives the same state on members that load a snapshot during a migration', async () => {
  const states: unknown[] = [];
  for (const reloads of [false, true]) {
    const [source, target] = twoShards(FLOOR_LEVEL);
    runAll(source, CREATE, 'SET {a}k v PX 5');
    await migrate(source, target);
    target.time += 10;
    expect(run(target, 'FEED LIST')).toEqual([]);
    for (const shard of reloads ? [source, target] : []) await shard.reload(`${directory}/s.rdb`);
    const bytes = [source, target].map(({ machine }) => machine.keyspace.bytes);
    take(target);
    run(target, 'DBSIZE');
    expect(eventsOf(target, STREAM).at(-1)).toBe('3 expired {a}k string v');
    states.push([bytes, target.stateDigest]);
  }
  expect(states[1]).toEqual(states[0]);
});

it('postpones only watched keys during a freeze, and resumes after a cancellation', () => {
  const [source] = twoShards(FLOOR_LEVEL);
  runAll(source, CREATE, 'SET {a}k v PX 5', 'SET other v PX 6');
  source.writeOwn(0, 'SLOTS', 'move', 'B', SLOT);
  expect(run(source, `FEED DELETE ${STREAM}`)).toContain('slot is migrating');
  expect(run(source, 'FEED CREATE {a}more PREFIX {a}')).toContain('slot is migrating');
  source.writeOwn(0, 'SLOTS', 'freeze', '1');
  source.time += 10;
  expect(run(source, 'DBSIZE')).toBe(2);
  expect(source.machine.keyspace.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  source.writeOwn(0, 'SLOTS', 'cancel', '1');
  expect(run(source, 'DBSIZE')).toBe(1);
  expect(eventsOf(source, STREAM).at(-1)).toBe('3 expired {a}k string v');
});

it('forgets the feeds of a discarded incoming migration', async () => {
  const [source, target] = twoShards(FLOOR_LEVEL);
  runAll(source, CREATE);
  await migrate(source, target, (step) => {
    if (step === 'freeze') source.writeOwn(0, 'SLOTS', 'cancel', '1');
  });
  expect([source, target].map(({ machine }) => machine.feeds.definitions.length)).toEqual([1, 0]);
});

it('cancels a migration to a shard that has too many feeds', async () => {
  const [source, target] = twoShards(FLOOR_LEVEL);
  target.writeOwn(0, 'SLOTS', 'claim', 'B', '9', String(keySlot('b')));
  for (let at = 0; at < FEEDS_MAX; at++) runAll(target, `FEED CREATE {b}${at} PREFIX {b}`);
  runAll(source, CREATE);
  expect(await migrate(source, target)).toContain('at most 256 feeds');
});

it.each(['a PREFIX a', '{a}f PREFIX {b}', '{a}f PREFIX a', '{}{a} PREFIX {}{a}'])(
  'does not combine shards with the feed %s',
  (words) => {
    expect(run(twoShards(FLOOR_LEVEL)[0], `FEED CREATE ${words}`)).toContain('share a hash tag');
    const lone = machineWith(CREATE, `FEED CREATE ${words}`);
    const found = () => plain(lone.writeOwn(0, 'SLOTS', 'found', 'A', 'secret'));
    const [name] = words.split(' ');
    expect(found()).toEqual({ error: expect.stringContaining(`first: '${name}' (database 0);`) });
    run(lone, `FEED DELETE ${name}`);
    expect(found()).toBe('OK');
  },
);
