// How much data a node expects to fit.

import { expect, test } from 'vitest';
import { estimateCapacity } from '../../../../src/store/replica/capacity.js';

const MB = 2 ** 20;

test.each([
  { total: 256, heap: 240, limit: 0, given: 0, capacity: 32 },
  { total: 512, heap: 432, limit: 0, given: 0, capacity: 128 },
  { total: 4096, heap: 3120, limit: 0, given: 0, capacity: 1920 },
  { total: 4096, heap: 240, limit: 0, given: 0, capacity: 85 },
  { total: 4096, heap: 3120, limit: 512, given: 0, capacity: 128 },
  { total: 512, heap: 432, limit: 0, given: 300, capacity: 300 },
])('estimates the data capacity (MB): %o', ({ total, heap, limit, given, capacity }) => {
  const settings = { memoryLimit: limit * MB, memoryCapacity: given * MB };
  const facts = { totalMemory: total * MB, heapLimit: heap * MB };
  expect(estimateCapacity(settings, facts)).toBe(capacity * MB);
});
