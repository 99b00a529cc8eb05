// Encoding of the frames with which members compare their clocks.

import { expect, it } from 'vitest';
import { NO_CLOCK_LAG } from '../../../../src/store/base/clock-lag.js';
import {
  decodeClockAnswer,
  decodeClockProbe,
  encodeClockAnswer,
  encodeClockProbe,
} from '../../../../src/store/peer/clock-codec.js';
import { BODY_OFFSET } from '../../../../src/store/peer/frame.js';

it('clock probes and answers round-trip through the codec', () => {
  expect(decodeClockProbe(encodeClockProbe(123_456).subarray(BODY_OFFSET))).toBe(123_456);
  const lag = { ms: 7000, measuredAt: 1_799_999_990_000 };
  const follower = { askedAt: 123_456, clock: 1_800_000_000_000, time: -1, goal: -1, lag };
  const leader = { ...follower, time: 1_799_999_993_000, goal: 1_800_000_000_000 };
  const afterSlewing = { ...follower, lag: { ...lag, ms: 0 } };
  const fromOlderMembers = [follower, leader].map((each) => ({ ...each, lag: NO_CLOCK_LAG }));
  for (const answer of [follower, leader, afterSlewing, ...fromOlderMembers]) {
    expect(decodeClockAnswer(encodeClockAnswer(answer).subarray(BODY_OFFSET))).toEqual(answer);
  }
});

it('rejects clock frames that are corrupt or out of range', () => {
  expect(decodeClockProbe(encodeClockProbe(-1).subarray(BODY_OFFSET))).toMatch(/invalid timestamp/);
  const answer = { askedAt: 1, clock: -1, time: 1, goal: 1, lag: NO_CLOCK_LAG };
  expect(decodeClockAnswer(encodeClockAnswer(answer).subarray(BODY_OFFSET))).toMatch(
    /invalid timestamp/,
  );
  const body = encodeClockAnswer({ ...answer, clock: 1 }).subarray(BODY_OFFSET);
  body[9]! ^= 1;
  expect(decodeClockAnswer(body)).toBe('clock with a wrong CRC');
  expect(decodeClockAnswer(body.subarray(1))).toBe('clock of 35 bytes, expected 36');
});
