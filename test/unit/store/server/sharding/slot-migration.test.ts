// Slot migration between two state machines without a network, with client writes between all
// steps.

import { beforeEach, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../../src/base/feature-levels.js';
import { keySlot, SLOTS } from '../../../../../src/base/protocol/key-slot.js';
import { type Clock, systemClock } from '../../../../../src/platform/time/clock.js';
import { pause } from '../../../../../src/platform/time/deadline.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import type { ShardsHost } from '../../../../../src/store/server/sharding/host.js';
import { RefusedError } from '../../../../../src/store/server/sharding/link.js';
import { deleteOldKeys } from '../../../../../src/store/server/sharding/old-keys.js';
import { SlotMigration } from '../../../../../src/store/server/sharding/slot-migration.js';
import type { LoneMachine } from '../../../../harness/lone-machine.js';
import { dumpExactly, fillKeyspace } from '../../storage/rdb/contents.js';
import { hostOf, twoShards } from './two-shards.js';

const KEY_COUNT = 1500;
/** The first half of the slots moves. */
const MIGRATED_SLOTS = `0-${SLOTS / 2 - 1}`;

let source: LoneMachine;
let target: LoneMachine;

beforeEach(() => {
  [source, target] = twoShards(FEATURE_LEVEL);
});

it('migrates every key despite concurrent writes', async () => {
  const written = new Map<string, string>();
  const write = (key: string, value: string): void => {
    if (!(source.write('SET', key, value) instanceof ErrorReply)) written.set(key, value);
  };
  for (let i = 0; i < KEY_COUNT; i++) write(`old:${i}`, 'x'.repeat(100));
  let turn = 0;
  const host = hostOf(source, target, () => {
    turn++;
    // Delete and add keys, so that the key index is rebuilt.
    for (let i = turn % 5; i < KEY_COUNT && turn < 8; i += 10) {
      if (source.write('DEL', `old:${i}`) === 1) written.delete(`old:${i}`);
      write(`new:${turn}:${i}`, 'new');
    }
    write(`old:${turn}`, String(turn));
  });
  expect(await host.write('move', 'B', MIGRATED_SLOTS)).toBe(1);
  await new SlotMigration(host).run();
  const [given] = source.machine.slots.given;
  expect(given).toMatchObject({ number: 1, epoch: 2 });
  target.writeOwn(0, SLOTS_COMMAND, 'take', '1', 'A', '2', MIGRATED_SLOTS);

  const isMoved = (key: string): boolean => keySlot(key) < SLOTS / 2;
  const wrong = [...written].filter(([key, value]) => {
    return (isMoved(key) ? target : source).read('GET', key) !== value;
  });
  expect(wrong).toEqual([]);
  while (source.machine.slots.old.size > 0) await deleteOldKeys(host);
  expect(source.machine.keyspace.size).toBe(
    [...written.keys()].filter((key) => !isMoved(key)).length,
  );
});

it('preserves values exactly', async () => {
  const { keyspace } = source.machine;
  fillKeyspace(keyspace, new Rng(3), 60);
  const [long, short] = [3 * 2 ** 20, 1000].map((length) => 'x'.repeat(length));
  source.write('SET', 'long', long!);
  source.write('RPUSH', 'list', long!, 'a', long!, ...new Array<string>(2000).fill(short!));
  const before = [0, 5].map((db) => [...dumpExactly(keyspace, db)].sort());
  const host = hostOf(source, target, () => {});
  await host.write('move', 'B', `0-${SLOTS - 1}`);
  await new SlotMigration(host).run();
  const after = [0, 5].map((db) => [...dumpExactly(target.machine.keyspace, db)].sort());
  expect(after).toEqual(before);
});

it('shifts timestamps inside values by the clock offset between the shards', async () => {
  source.write('XADD', 's', '1-1', 'a', 'b');
  source.write('XGROUP', 'CREATE', 's', 'g', '0');
  source.write('XREADGROUP', 'GROUP', 'g', 'reader', 'STREAMS', 's', '>');
  source.write('HSET', 'h', 'a', 'b');
  source.write('HPEXPIRE', 'h', '9000', 'FIELDS', '1', 'a');
  source.time += 5000;
  target.time = source.time + 500_000;
  source.write('XREADGROUP', 'GROUP', 'g', 'reader', 'STREAMS', 's', '>');
  const host = hostOf(source, target, () => {});
  // Both machines' clocks are frozen, so a clock probe must take no time.
  Object.assign(host.server, { clock: { ...systemClock, monotonic: () => 0 } });
  const timedState = (group: LoneMachine): unknown =>
    [
      ['XINFO', 'CONSUMERS', 's', 'g'],
      ['XPENDING', 's', 'g', '-', '+', '9'],
      ['HPTTL', 'h', 'FIELDS', '1', 'a'],
    ].map((words) => group.read(...words));
  const before = timedState(source);
  await host.write('move', 'B', `0-${SLOTS - 1}`);
  await new SlotMigration(host).run();
  target.writeOwn(0, SLOTS_COMMAND, 'take', '1', 'A', '2', `0-${SLOTS - 1}`);
  expect(timedState(target)).toEqual(before);
  expect(JSON.stringify(before)).toContain('5000');
});

/** Each log write takes one second, during which the target's clock advances by `targetMs`. */
async function migrateSlowly(targetMs: (turn: number) => number): Promise<ShardsHost> {
  for (let i = 0; i < KEY_COUNT; i++) source.write('SET', `old:${i}`, 'x');
  source.write('SET', 'last', 'x', 'PX', '60000');
  let turns = 0;
  const host = hostOf(source, target, () => {
    source.time += 1000;
    target.time += targetMs(++turns);
    source.write('SET', 'late', 'x', 'PX', '60000');
  });
  const clock: Clock = Object.create(systemClock, { monotonic: { value: () => 1000 * turns } });
  Object.assign(host.server, { clock });
  await host.write('move', 'B', `0-${SLOTS - 1}`);
  await new SlotMigration(host).run();
  return host;
}

it.each([500, 2000])(
  "preserves TTLs while the target's clock advances %i ms per second",
  async (ms) => {
    await migrateSlowly(() => ms);
    expect(source.machine.slots.given).toMatchObject([{ number: 1 }]);
    target.writeOwn(0, SLOTS_COMMAND, 'take', '1', 'A', '2', `0-${SLOTS - 1}`);
    for (const key of ['last', 'late']) {
      const left = source.machine.keyspace.database(0).expireAt(key) - source.time;
      // Only the last steps may elapse at the target's clock rate, not the dozen before them.
      const error = Math.abs(Number(target.read('PTTL', key)) - left);
      expect(error, key).toBeLessThanOrEqual(6 * Math.abs(ms - 1000));
    }
  },
);

it("restarts the migration if the target's clock steps", async () => {
  const host = await migrateSlowly((turn) => (turn === 5 ? 60_000 : 1000));
  expect(host.problem).toBe('a clock was changed');
  expect(source.machine.slots.leaving).toMatchObject({ number: 2, frozen: false });
});

it('completes the previous handover before it begins the next migration', async () => {
  const host = hostOf(source, target, () => {});
  for (const key of ['first', 'second']) {
    source.write('SET', key, 'precious');
    await host.write('move', 'B', String(keySlot(key)));
    await new SlotMigration(host).run();
  }
  expect(target.read('GET', 'first')).toBe('precious');
});

it('sends nothing to a shard below the floor, and reports why', async () => {
  [source, target] = twoShards(FLOOR_LEVEL - 1);
  source.raise(FLOOR_LEVEL);
  source.write('SET', 'key', 'value');
  const host = hostOf(source, target, () => {});
  await host.write('move', 'B', String(keySlot('key')));
  await new SlotMigration(host).run();
  expect(host.problem).toContain('upgrade it first');
  expect(target.machine.slots.arriving).toBeNull();
  expect(source.read('GET', 'key')).toBe('value');
});

it('cancels the migration if the target runs out of memory during the copy', async () => {
  source.write('SET', 'key', 'value');
  const host = hostOf(source, target, (step) => {
    if (step === 'piece') throw new RefusedError('OOM command not allowed');
  });
  await host.write('move', 'B', String(keySlot('key')));
  await new SlotMigration(host).run();
  expect(host.cancelled?.reason).toContain('not enough memory at the target');
  expect([source.machine.slots.leaving, target.machine.slots.arriving]).toEqual([null, null]);
  expect(source.read('GET', 'key')).toBe('value');
});

it.each(['piece', 'complete'])(
  'keeps reporting repeated failures of the step %s',
  async (failing) => {
    source.write('SET', 'key', 'value');
    const reported: string[] = [];
    const host = hostOf(source, target, (step) => {
      if (step === failing && reported.push(host.problem) < 3)
        throw new RefusedError('ERR too slow');
    });
    await host.write('move', 'B', String(keySlot('key')));
    for (const number of ['1', '2']) {
      await new SlotMigration(host).run();
      await host.tell('B', 'drop', number, 'A');
      while (target.machine.slots.old.size > 0)
        await deleteOldKeys(hostOf(target, source, () => {}));
    }
    await new SlotMigration(host).run();
    expect(host.slots.owns(keySlot('key'))).toBe(false);
    expect(reported).toEqual(['', '', expect.stringContaining('too slow')]);
    expect(host.problem).toBe('');
  },
);

it('gives a slow target more time after a failed handover', async () => {
  const host = hostOf(source, target, () => {});
  const { tell } = host;
  host.tell = async (shard, step, ...args) => {
    if (step === 'complete') await pause(systemClock, 1100);
    return tell(shard, step, ...args);
  };
  await host.write('move', 'B', '5');
  host.failedAttempts = { number: 1, count: 2, frozen: 2, pieces: 0 };
  await new SlotMigration(host).run();
  expect(host.slots.owns(5)).toBe(false);
});

it('cancels a planned migration if a read replica of the target falls behind', async () => {
  const host = hostOf(source, target, () => {});
  const { exchangeGossip } = host;
  host.exchangeGossip = async (shard) => ({
    ...(await exchangeGossip(shard)),
    laggingReplicas: ['dr'],
  });
  await host.write('rebalance', 'migrate', '0', '0', 'B', '5');
  await new SlotMigration(host).run();
  expect(host.cancelled?.reason).toContain('behind (dr)');
  expect(host.slots.owns(5)).toBe(true);
});
