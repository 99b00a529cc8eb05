// Benchmark inputs and results: measurements of Helios and a baseline, with their goals.

import type { Load } from './load-client.js';

export interface Bench {
  readonly load: Load;
  /** Measurements per server. The servers alternate, and the median is reported. */
  readonly rounds: number;
  /** The part of the benchmark to run; null for all parts. */
  readonly part: string | null;
}

export interface Figure {
  readonly what: string;
  readonly unit: string;
  readonly ours: number;
  /** The baseline's value: redis-server, unless `what` names another baseline. */
  readonly base: number;
  readonly goal?: Goal | undefined;
}

export interface Goal {
  readonly text: string;
  met(ours: number, base: number): boolean;
}

/** A goal for ours / base. */
export function atMost(limit: number): Goal {
  return { text: `<= ${limit}`, met: (ours, base) => ours / base <= limit };
}

/** A goal for ours / base. */
export function atLeast(limit: number): Goal {
  return { text: `>= ${limit}`, met: (ours, base) => ours / base >= limit };
}

export const EXPECT_ZERO: Goal = { text: 'none', met: (ours) => ours === 0 };

export function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)]!;
}

/**
 * Returns the pair of measurements with the median ratio. Pairs stay together because machine speed
 * varies more between rounds than within a round.
 */
export function medianPair(
  ours: readonly number[],
  base: readonly number[],
): Pick<Figure, 'ours' | 'base'> {
  const pairs = ours.map((own, round) => ({ ours: own, base: base[round]! }));
  pairs.sort((a, b) => a.ours / a.base - b.ours / b.base);
  return pairs[Math.floor(pairs.length / 2)]!;
}
