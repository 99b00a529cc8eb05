// Polls for a condition. Use it only for rare administrative tasks; hot paths use events.

import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';

const POLL_MS = 5;

/** Returns true once `done()` holds, or false after `limitMs`. */
export async function waitUntil(
  clock: Clock,
  limitMs: number,
  done: () => boolean,
): Promise<boolean> {
  const until = clock.monotonic() + limitMs;
  while (!done() && clock.monotonic() < until) await pause(clock, POLL_MS);
  return done();
}
