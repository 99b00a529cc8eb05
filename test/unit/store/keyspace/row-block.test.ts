// Compares the search in a RowBlock with that in an array.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { ROW_LAYOUT, RowBlock } from '../../../../src/store/keyspace/row-block.js';

/** Several lengths share their low byte, and the longest names are kept outside the block. */
const NAMES = [0, 1, 2, 255, 256, 257, 258, 512, 4096, 4097].flatMap((length) =>
  ['a', 'b', 'ab', 'ba', 'aab'].map((pattern) => ''.padEnd(length, pattern)),
);

it.each(Object.entries(ROW_LAYOUT))('finds names from both ends in a block of %s', (_, layout) => {
  const rng = new Rng(layout);
  for (let round = 0; round < 20; round++) {
    const names = Array.from({ length: 3 * round }, () => NAMES[rng.below(NAMES.length)]!);
    const block = RowBlock.empty(layout, 64);
    const value = layout === ROW_LAYOUT.pairs ? 'a' : '';
    for (const name of names) block.insert(block.rows, name, value, round % 2);
    expect(NAMES.map((name) => [block.find(name), block.find(name, block.rows - 1, -1)])).toEqual(
      NAMES.map((name) => [names.indexOf(name), names.lastIndexOf(name)]),
    );
  }
});
