// The limit on a store node's silence follows the latency of recent calls.

import { expect, it } from 'vitest';
import { SilenceLimit } from '../../../../src/client/connection/silence-limit.js';

function createLimit() {
  const clock = { ms: 0, monotonic: () => clock.ms };
  const limit = new SilenceLimit(1_000, 5_000, clock);
  const replyQuicklyFor = (ms: number) => {
    for (const end = clock.ms + ms; clock.ms < end; clock.ms += 100) limit.noteReply(1);
  };
  return { clock, limit, replyQuicklyFor };
}

it('doubles with each attempt that it cuts off, up to its maximum', () => {
  const { limit } = createLimit();
  const limits = Array.from({ length: 4 }, () => {
    limit.noteFailure(limit.ms);
    return limit.ms;
  });
  expect(limits).toEqual([2_000, 4_000, 5_000, 5_000]);
});

it('stays above slow writes although quick reads are answered between them', () => {
  const { limit, replyQuicklyFor } = createLimit();
  for (const writeMs of [1_600, 1_500, 1_400, 1_700, 1_500, 1_500]) {
    limit.noteReply(writeMs);
    replyQuicklyFor(writeMs);
    expect(limit.ms).toBeGreaterThan(1_700);
  }
});

it('returns to its minimum once the store answers quickly', () => {
  const { limit, replyQuicklyFor } = createLimit();
  limit.noteFailure(4_000);
  replyQuicklyFor(4_000);
  expect(limit.ms).toBe(1_000);
});

it('does not fall while no call is answered', () => {
  const { clock, limit } = createLimit();
  limit.noteFailure(1_000);
  clock.ms += 60_000;
  limit.noteReply(1);
  expect(limit.ms).toBe(2_000);
});
