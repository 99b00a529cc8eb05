// How far advance() has moved the clock of a test cluster. The offset is a file that all store
// nodes read, so they step at the same moment, even if they are paused or start later.

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { Clock } from '../../platform/time/clock.js';

/** Names the file in the environment of a store node. */
export const OFFSET_FILE_VARIABLE = 'TEST_CLOCK_OFFSET_FILE';

export function writeOffset(file: string, ms: number): void {
  writeFileSync(`${file}.new`, String(ms));
  renameSync(`${file}.new`, file);
}

/**
 * Adds the offset to both times, as if it had really passed. Cluster time would only slew towards a
 * wall clock that steps alone.
 */
export function offsetClock(clock: Clock, file: string): Pick<Clock, 'now' | 'monotonic'> {
  let offsetMs = 0;
  let isCurrent = false;
  const expire = (): void => {
    isCurrent = false;
  };
  // Synchronous code sees one offset, so the difference between the two times never jumps.
  const offset = (): number => {
    if (isCurrent) return offsetMs;
    offsetMs = Number(readFileSync(file, 'latin1'));
    isCurrent = true;
    clock.soon(expire);
    return offsetMs;
  };
  return { now: () => clock.now() + offset(), monotonic: () => clock.monotonic() + offset() };
}
