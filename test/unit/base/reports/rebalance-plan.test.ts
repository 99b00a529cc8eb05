// Plans for rebalancing and draining shards.

import { describe, expect, it } from 'vitest';
import { evenSlotsPlan, rebalancePlan } from '../../../../src/base/reports/rebalance-plan.js';
import { Rng } from '../../../../src/store/base/rng.js';

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

describe('rebalancePlan', () => {
  it('gives a new shard its share and keeps the remaining ranges contiguous', () => {
    const groups = [
      { id: 'a', slots: range(0, 5999), load: 6000 },
      { id: 'b', slots: range(6000, 11_999), load: 6000 },
      { id: 'c', slots: [], load: 0 },
    ];
    expect(rebalancePlan(groups)).toEqual([
      { from: 'a', to: 'c', slots: range(4000, 5999) },
      { from: 'b', to: 'c', slots: range(10_000, 11_999) },
    ]);
  });

  it('moves fewer slots when the load per slot is higher', () => {
    const groups = [
      { id: 'a', slots: range(0, 99), load: 30 },
      { id: 'b', slots: range(100, 199), load: 10 },
    ];
    expect(rebalancePlan(groups)).toEqual([{ from: 'a', to: 'b', slots: range(67, 99) }]);
  });

  it('moves nothing for a small difference, or without any load', () => {
    const groups = (loads: readonly number[]) =>
      loads.map((load, at) => ({ id: String(at), slots: range(at * 10, at * 10 + 9), load }));
    expect(rebalancePlan(groups([100, 101]))).toEqual([]);
    expect(rebalancePlan(groups([0, 0]))).toEqual([]);
  });
});

describe('evenSlotsPlan', () => {
  it('converges in batches, moves no slot twice, and moves pinned slots only off draining shards', () => {
    const rng = new Rng(1);
    for (let round = 0; round < 100; round++) {
      const ids = range(0, 1 + rng.below(6)).map(String);
      const slots = range(0, 199);
      const owners = slots.map(() => ids[rng.below(1 + rng.below(ids.length))]!);
      const draining = ids.filter((_, at) => at !== 1 && rng.below(4) === 0);
      const pinned = range(1, 10).map(() => rng.below(slots.length));
      const fixed = new Set(pinned.filter((slot) => !draining.includes(owners[slot]!)));
      const shards = () =>
        ids.map((id) => ({ id, slots: slots.filter((slot) => owners[slot] === id) }));
      for (;;) {
        const plan = evenSlotsPlan(shards(), { draining, pinned });
        if (plan.length === 0) break;
        const move = plan[rng.below(plan.length)]!;
        for (const slot of move.slots.slice(-16)) {
          expect(fixed.has(slot)).toBe(false);
          fixed.add(slot);
          owners[slot] = move.to;
        }
      }
      for (const shard of shards()) {
        const share = draining.includes(shard.id)
          ? 0
          : slots.length / (ids.length - draining.length);
        expect(Math.abs(shard.slots.length - share)).toBeLessThan(1);
      }
    }
  });

  it('fills a new shard even if each of the others is less than 2% above its share', () => {
    const shards = range(0, 63).map((at) => ({
      id: `${at}`,
      slots: range(at * 256, at * 256 + 255),
    }));
    const plan = evenSlotsPlan([...shards, { id: 'new', slots: [] }], { draining: [], pinned: [] });
    expect(plan.flatMap(({ slots }) => slots)).toHaveLength(252);
  });
});
