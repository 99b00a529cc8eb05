// The cache of asynchronous lookups.

import { expect, it, vi } from 'vitest';
import { AnswerCache } from '../../../../src/mail/platform/answer-cache.js';
import { TestClock } from '../../../../src/testing/test-clock.js';

it('repeats a lookup that has failed, and keeps one that has succeeded', async () => {
  const cache = new AnswerCache<string>(new TestClock(), 1_000, 10);
  const load = vi.fn(async () => 'answer').mockRejectedValueOnce(new Error('no reply'));
  await expect(cache.to('key', load)).rejects.toThrow('no reply');
  expect(await cache.to('key', load)).toBe('answer');
  expect(await cache.to('key', load)).toBe('answer');
  expect(load).toHaveBeenCalledTimes(2);
});
