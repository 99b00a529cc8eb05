// The index keeps every entry while its segments grow, split, shrink, merge and are shared.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { SlotIndex } from '../../../../src/store/keyspace/slot-index.js';

/** Hashes by slot. */
type Model = Map<number, number>;

function expectEntries(index: SlotIndex, model: Model): void {
  const missing = [...model].filter(
    ([slot, hash]) => index.find(hash, { holds: (other) => other === slot }) !== slot,
  );
  expect(missing).toEqual([]);
  expect([...index.slots()].length).toBe(model.size);
  const first = 2 ** 30 + 5;
  const last = 2 ** 31 + 2 ** 29;
  let visited = 0;
  index.visitRange(first, last, () => visited++);
  const inRange = [...model.values()].filter((hash) => hash >>> 0 >= first && hash >>> 0 <= last);
  expect(visited).toBe(inRange.length);
}

it.each([0, 50_000])('matches a Map, as do its copies, when sized for %i entries', (expected) => {
  const rng = new Rng(1);
  const index = SlotIndex.forElements(expected);
  const model: Model = new Map();
  const copies: [SlotIndex, Model][] = [];
  let nextSlot = 0;
  for (const size of [30_000, 5000, 10, 20_000, 0, 100]) {
    while (model.size < size) {
      const hash = (rng.below(2 ** 16) << 16) | rng.below(2 ** 16);
      index.add(hash, nextSlot);
      index.move(hash, nextSlot, ++nextSlot);
      model.set(nextSlot++, hash);
    }
    for (const [slot, hash] of [...model].slice(size)) {
      index.remove(hash, slot);
      model.delete(slot);
    }
    expectEntries(index, model);
    copies.push([index.copy(), new Map(model)]);
  }
  for (const [copy, entries] of copies) expectEntries(copy, entries);
});
