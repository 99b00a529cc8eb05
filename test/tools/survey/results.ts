// The result of a row, its distance from the baseline, and the ranking as text.

import { type FixedCosts, readOnceMs } from './baseline.js';
import type { Timing } from './measure.js';
import { type DataSet, GROWTH, nameOf, type Row } from './row.js';

const WAIT_MS_MAX = 50;
/** A shorter baseline counts as this long, so that a trivial call cannot rank first by noise. */
const BASELINE_MS_MIN = 5;

export interface Result {
  readonly name: string;
  /** The large input, such as `100,000 keys`. */
  readonly input: string;
  /** Both times leave out `startMs`. */
  readonly smallMs: number;
  readonly largeMs: number;
  /** The start-up time of helios-cli, or 0. */
  readonly startMs: number;
  readonly waitMs: number;
  /** True if other clients waited too long, and not for a user's own long command. */
  readonly delaysOthers: boolean;
  readonly baseline: 'peer' | 'one read';
  readonly baselineMs: number;
  /** `largeMs` as a multiple of the baseline. */
  readonly distance: number;
}

export interface RowTimings {
  readonly small: Timing;
  readonly large: Timing;
  readonly peer: Timing | null;
}

export function resultOf(
  set: DataSet,
  row: Row<unknown>,
  { small, large, peer }: RowTimings,
  costs: FixedCosts,
): Result {
  const size = set.size * GROWTH;
  const startMs = row.interface === 'CLI' ? costs.cliStartMs : 0;
  const net = ({ ms }: Timing): number => Math.max(0, ms - startMs);
  const volume = row.volume?.(size) ?? { items: size };
  const baselineMs = peer === null ? readOnceMs(costs, volume) : net(peer);
  const waitMs = Math.max(small.waitMs, large.waitMs);
  return {
    name: nameOf(row),
    input: `${size.toLocaleString('en')} ${set.unit}`,
    smallMs: net(small),
    largeMs: net(large),
    startMs,
    waitMs,
    delaysOthers: waitMs > WAIT_MS_MAX && !row.mayBlock,
    baseline: peer === null ? 'one read' : 'peer',
    baselineMs,
    distance: net(large) / Math.max(baselineMs, BASELINE_MS_MIN),
  };
}

/** The worst row first. */
export function ranked(results: readonly Result[]): Result[] {
  return [...results].sort((a, b) => b.distance - a.distance);
}

function lineOf(name: string, input: string, figures: readonly string[], note: string): string {
  const columns = figures.map((figure) => figure.padStart(10)).join('');
  return `${name.padEnd(68)}${input.padEnd(24)}${columns}  ${note}`.trimEnd();
}

export function rankingText(results: readonly Result[]): string {
  const titles = ['small ms', 'large ms', 'wait ms', 'base ms', 'distance'];
  const lines = ranked(results).map((result) => {
    const { smallMs, largeMs, waitMs, baselineMs, distance } = result;
    const figures = [smallMs, largeMs, waitMs, baselineMs, distance].map((n) => n.toFixed(1));
    const flag = result.delaysOthers ? `; WAIT OVER ${WAIT_MS_MAX} ms` : '';
    return lineOf(result.name, result.input, figures, result.baseline + flag);
  });
  return [lineOf('row', 'large input', titles, 'baseline'), ...lines].join('\n');
}
