// The set in order of last use, compared with a Set.

import { expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { RecencyList } from '../../../../../src/store/commands/scripting/recency-list.js';

it('keeps the order of a Set whose used members are deleted and added again', () => {
  const rng = new Rng(1);
  const list = new RecencyList<number>();
  const model = new Set<number>();
  for (let step = 0; step < 2000; step++) {
    const member = Math.floor(rng.float() * 6);
    const choice = rng.float();
    if (choice < 0.3) {
      list.add(member);
      model.add(member);
    } else if (choice < 0.6) {
      expect(list.delete(member)).toBe(model.delete(member));
    } else {
      expect(list.touch(member)).toBe(model.has(member));
      if (model.delete(member)) model.add(member);
    }
    expect([list.size, ...list]).toEqual([model.size, ...model]);
  }
});

it('visits all members while the current one is deleted', () => {
  const list = new RecencyList<string>();
  for (const member of 'abc') list.add(member);
  expect(
    Iterator.from(list)
      .filter((member) => list.delete(member))
      .toArray(),
  ).toEqual([...'abc']);
  expect(list.size).toBe(0);
});
