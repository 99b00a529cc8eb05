// Compares the cost beside the small state with that beside the large one, and prints the ratios.

import type { Cost } from './measure.js';

const RATIO_MAX = 2;
/** A smaller cost counts as this much, so that noise cannot mark a row. */
const CPU_MS_MIN = 0.1;
const BYTES_MIN = 100;

export interface Comparison {
  readonly name: string;
  /** The size of the large state. */
  readonly size: number;
  readonly small: Cost;
  readonly large: Cost;
}

function ratiosOf({ small, large }: Comparison): [cpu: number, bytes: number] {
  return [
    large.cpuMs / Math.max(small.cpuMs, CPU_MS_MIN),
    large.bytes / Math.max(small.bytes, BYTES_MIN),
  ];
}

function worstRatio(comparison: Comparison): number {
  return Math.max(...ratiosOf(comparison));
}

function lineOf(name: string, figures: readonly string[], note = ''): string {
  const columns = figures.map((figure) => figure.padStart(10)).join('');
  return `${name.padEnd(72)}${columns}  ${note}`.trimEnd();
}

/** The worst row first. */
export function comparisonText(comparisons: readonly Comparison[]): string {
  const titles = ['large', 'small ms', 'large ms', 'ratio', 'small B', 'large B', 'ratio'];
  const ranked = comparisons.toSorted((a, b) => worstRatio(b) - worstRatio(a));
  const lines = ranked.map((comparison) => {
    const { name, size, small, large } = comparison;
    const [cpuRatio, bytesRatio] = ratiosOf(comparison);
    const figures = [
      String(size),
      small.cpuMs.toFixed(2),
      large.cpuMs.toFixed(2),
      cpuRatio.toFixed(1),
      small.bytes.toFixed(0),
      large.bytes.toFixed(0),
      bytesRatio.toFixed(1),
    ];
    return lineOf(name, figures, worstRatio(comparison) > RATIO_MAX ? 'GROWS' : '');
  });
  return [lineOf('row', titles), ...lines].join('\n');
}
