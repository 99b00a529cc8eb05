// Which slots move so that groups are even or empty.

import { describe, expect, it } from 'vitest';
import { drainPlan, rebalancePlan } from '../../../src/base/rebalance-plan.js';

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

describe('evenMoves', () => {
  it('gives a new group its part, and leaves what remains in one piece', () => {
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

  it('moves fewer slots if each has more to do', () => {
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

describe('emptyingMoves', () => {
  it('divides all slots of a group among the others', () => {
    const groups = [
      { id: 'a', slots: range(0, 9) },
      { id: 'b', slots: range(10, 14) },
      { id: 'c', slots: [] },
    ];
    expect(drainPlan(groups, 'b')).toEqual([
      { from: 'b', to: 'a', slots: [10, 11, 12] },
      { from: 'b', to: 'c', slots: [13, 14] },
    ]);
    expect(drainPlan(groups, 'c')).toEqual([]);
  });

  it('has nowhere to move the slots of the only group', () => {
    expect(drainPlan([{ id: 'a', slots: [1] }], 'a')).toEqual([]);
  });
});
