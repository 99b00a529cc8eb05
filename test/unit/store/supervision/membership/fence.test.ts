// A fence is lifted only once the change is on disk.

import { expect, it } from 'vitest';
import { Fence } from '../../../../../src/store/supervision/membership/fence.js';

it('stays up if lifting it cannot be saved, and reports the error', async () => {
  const failure = new Error('EIO');
  const reported: unknown[] = [];
  const fence = new Fence({
    nodeId: 'node-1',
    save: () => Promise.reject(failure),
    now: () => 0,
    logger: { warn() {} },
    fatal: (error) => void reported.push(error),
  });
  fence.load({ fence: 'duplicate', bootstrapped: true });

  await expect(fence.lift()).rejects.toBe(failure);

  expect([fence.cause, reported]).toEqual(['duplicate', [failure]]);
});
