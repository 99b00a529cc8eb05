// How the figures of two builds are paired.

import { expect, it } from 'vitest';
import { REPOSITORY } from '../../harness/repository.js';
import { compareBuilds } from './against.js';

const ROW = { what: 'SET', unit: 'us' };

it('alternates the builds, and reports the round with the median ratio', async () => {
  const values = { [REPOSITORY]: [10, 40, 30], old: [10, 20, 10] };
  const order: string[] = [];
  const figures = await compareBuilds('old', 3, async (checkout) => {
    order.push(checkout === REPOSITORY ? 'new' : checkout);
    return [{ ...ROW, ours: values[checkout]!.shift()! }];
  });
  expect(order).toEqual(['new', 'old', 'old', 'new', 'new', 'old']);
  expect(figures).toEqual([{ ...ROW, ours: 40, base: 20 }]);
});

it('refuses to pair different rows', async () => {
  const measure = async (checkout: string) => (checkout === 'old' ? [] : [{ ...ROW, ours: 1 }]);
  await expect(compareBuilds('old', 1, measure)).rejects.toThrow('different rows');
});
