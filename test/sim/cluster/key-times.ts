// While a majority of clocks is correct, a key lives between half and twice its TTL, whichever node
// leads. Keys expire by entry timestamps, so the timestamps of any two write entries must differ by
// the real time between them, within a factor of two.

import type { LogRecord } from '../../../src/store/base/log-entry.js';
import type { Simulation } from './simulation.js';

/** Slightly above 2, because the monotonic clocks drift by 1%. */
const FACTOR = 2.05;
/** Allows for clock comparisons over slow links. */
const SLACK_MS = 700;
const OFFSET_MS_MAX = 3_600_000;

/** Gives a minority of hosts random clock offsets, and speeds from half to double. */
export function skewClocks({ hosts, rng }: Simulation): void {
  const wrong = Math.floor((hosts.length - 1) / 2);
  for (const host of hosts.slice(0, wrong)) {
    host.wrongClock = true;
    host.clockFaults.offset = rng.below(2 * OFFSET_MS_MAX) - OFFSET_MS_MAX;
    host.clockFaults.wallSpeed = 0.5 + 1.5 * rng.float();
  }
}

/** Returns a violation or ''. `madeAt` maps index and term to the creation time in microseconds. */
export function findTtlViolation(
  entries: readonly (LogRecord | null)[],
  madeAt: ReadonlyMap<string, number>,
): string {
  // Track the earlier entries whose keys would expire soonest and latest.
  let soonest = Number.POSITIVE_INFINITY;
  let latest = Number.NEGATIVE_INFINITY;
  for (const entry of entries) {
    if (entry?.kind !== 'batch') continue;
    const { index, term, time } = entry;
    const at = madeAt.get(`${index}/${term}`)! / 1000;
    const early = time - FACTOR * at;
    const late = time - at / FACTOR;
    if (early > soonest + SLACK_MS)
      return `keys expire ${early - soonest} ms early at entry ${index}`;
    if (late < latest - SLACK_MS) return `keys expire ${latest - late} ms late at entry ${index}`;
    soonest = Math.min(soonest, early);
    latest = Math.max(latest, late);
  }
  return '';
}
