// Slow replies must not shift the TTLs of migrating keys.

import { expect, it } from 'vitest';
import { ClockOffset } from '../../../../../src/store/server/sharding/clock-offset.js';

const AHEAD_MS = 60_000;

/** Each trip lists the ms of the request and of the reply. The last trip repeats. */
async function offsetAfter(measurements: number, trips: number[][], ahead = AHEAD_MS) {
  let now = 0;
  const offset = new ClockOffset(() => now);
  for (let count = 0; count < measurements; count++) {
    await offset.measure(async () => {
      const [requestMs, replyMs] = (trips.length > 1 ? trips.shift() : trips[0]) as [
        number,
        number,
      ];
      const sentAt = now;
      now += requestMs + replyMs;
      return { sentAt, receivedAt: now, remote: sentAt + requestMs + ahead };
    });
  }
  return offset.ms;
}

const FAST = [1, 1];

it.each([
  ['a slow reply', [1, 2400]],
  ['a paused target', [14_000, 1]],
])('the clock offset estimate ignores %s', async (_name, slow) => {
  expect(await offsetAfter(1, [slow, FAST])).toBe(AHEAD_MS);
  expect(await offsetAfter(3, [FAST, slow])).toBe(AHEAD_MS);
  expect(await offsetAfter(1, [slow, FAST], 300)).toBe(300);
});

it('uses the fastest round trip of a long link', async () => {
  const usual = [100, 100];
  expect(await offsetAfter(1, [[100, 300], usual, [350, 100]])).toBe(AHEAD_MS);
});

it('does not guess from slow round trips alone', async () => {
  await expect(offsetAfter(1, [[1, 2400]])).rejects.toThrow('replies too slowly');
  expect(await offsetAfter(1, [[1, 2400]], 0)).toBe(0);
});
