// The replicated policy of the rebalancer, and how it fences migrations.

import { expect, it } from 'vitest';
import { REBALANCER_LEVEL } from '../../../../../src/base/feature-levels.js';
import { hasWork } from '../../../../../src/store/machine/sharding/rebalance-state.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { twoShards } from '../../server/sharding/two-shards.js';

/** The shard that owns all slots. `apply` returns the error code of its last step, or `OK`. */
function owningShard(level = REBALANCER_LEVEL) {
  const [shard] = twoShards(level);
  const apply = (...steps: readonly string[]): string => {
    const reply = steps.map((step) => shard.writeOwn(0, 'SLOTS', ...step.split(' '))).at(-1);
    return reply instanceof ErrorReply ? reply.text.split(' ')[0]! : 'OK';
  };
  return { apply, machine: shard.machine, slots: shard.machine.slots };
}

it('the rebalancer is unavailable below its feature level', () => {
  const { apply, machine } = owningShard(REBALANCER_LEVEL - 1);
  expect(apply('rebalance start')).toBe('ERR');
  expect(JSON.stringify(machine.dumpState())).not.toContain('rebalance');
});

it('a rebalance migration survives a second start and a snapshot, and is cancelled by a pause', () => {
  const { apply, machine, slots } = owningShard();
  apply('rebalance start', 'rebalance migrate 1 0 B 5', 'rebalance start');
  const snapshot = JSON.stringify(machine.dumpState());
  slots.rebalance.load(undefined);
  machine.loadState(JSON.parse(snapshot));
  expect(slots.rebalance.policy).toMatchObject({ version: 1, running: true });
  expect(apply('freeze 1')).toBe('OK');
  expect(apply('rebalance pause', 'give 1')).toBe('GONE');
});

it('does not interfere with a manual migration', () => {
  const { apply } = owningShard();
  expect(apply('rebalance start', 'move B 5', 'rebalance migrate 1 1 B 6')).toBe('ERR');
  expect(apply('rebalance stop', 'freeze 1', 'give 1')).toBe('OK');
});

it('rejects duplicate and outdated steps of a coordinator', () => {
  const { apply } = owningShard();
  const migrateStep = 'rebalance migrate 1 0 B 5';
  expect(apply('rebalance start', migrateStep, 'cancel 1', migrateStep)).toBe('GONE');
  expect(apply('rebalance drain B', 'rebalance migrate 1 1 B 5')).toBe('GONE');
  expect(apply('rebalance progress 1 finished')).toBe('GONE');
});

it('accepts no change once slot 0 is frozen', () => {
  const { apply } = owningShard();
  expect(apply('move B 0', 'freeze 1', 'rebalance pause')).toBe('TRYAGAIN');
  expect(apply('give 1', 'rebalance pause')).toBe('TRYAGAIN');
});

it('leaving sharded mode stops the rebalancer and clears its pins, but keeps the auto setting', () => {
  const { apply, slots } = owningShard();
  apply('rebalance auto on', 'rebalance pin 5 A', 'rebalance drain B', 'forget B', 'leave');
  expect(slots.rebalance.policy).toMatchObject({ auto: true, running: false, pinned: [] });
});

it('limits the number of pins', () => {
  const { apply, slots } = owningShard();
  const policy = { ...slots.rebalance.policy, version: 1, pinned: [...Array(999).keys()] };
  expect(apply(`rebalance adopt ${JSON.stringify(policy)}`, 'rebalance pin 999 B')).toBe('OK');
  expect(apply('rebalance pin 1000 B')).toBe('ERR');
});

it('gives no slots to a removed shard that reappears, until it is undrained', () => {
  const { apply, slots } = owningShard();
  apply('rebalance auto on', 'rebalance stop', 'forget B', 'group {"id":"B","members":[]}');
  expect(slots.rebalance.policy.draining).toEqual(['B']);
  expect(hasWork(slots.rebalance.policy, slots.shardIds)).toBe(false);
  apply('rebalance undrain B');
  expect(hasWork(slots.rebalance.policy, slots.shardIds)).toBe(true);
});

it.each([3, 4])('counts a shard once if it was added twice at feature level %i', (level) => {
  const [, added] = twoShards(level);
  const { slots } = added.machine;
  const groups = ['A', 'B'].map((id) => ({ id, members: [] }));
  const invitation = { self: 'B', secret: 'secret', groups, owned: slots.map!.dump() };
  added.writeOwn(0, 'SLOTS', 'join', JSON.stringify(invitation));
  expect(slots.shardIds.join()).toBe(level === 3 ? 'A,B,B' : 'A,B');
  added.raise(4);
  added.writeOwn(0, 'SLOTS', 'group', JSON.stringify(groups[1]));
  expect(slots.shardIds).toEqual(['A', 'B']);
});
