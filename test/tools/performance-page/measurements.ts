// How a table of the performance page gets its measurements, and picks its cells from them.

import type { Bench, Figure } from '../bench/figure.js';
import { formatNumber } from './page.js';

export interface Measurements {
  /** Runs a benchmark of `npm run bench`. */
  benchmark(run: (bench: Bench) => AsyncGenerator<Figure>, rounds: number): Promise<Figure[]>;
  /** Runs a program below test/tools/, and resolves with its output. */
  program(path: string, ...args: string[]): Promise<string>;
  /** Downloads Debian's mail servers, and returns the directory of the packages. */
  mailPackages(): string;
}

/** With `offset`, one of the indented figures that follow the named one. */
export function figureOf(figures: readonly Figure[], what: string, offset = 0): Figure {
  const at = figures.findIndex((figure) => figure.what === what);
  const figure = at < 0 ? undefined : figures[at + offset];
  if (figure === undefined) throw new Error(`the benchmark did not report "${what}"`);
  return figure;
}

/** The groups of the first match. */
export function capture(output: string, pattern: string): number[] {
  const match = new RegExp(pattern, 'm').exec(output);
  if (match === null) throw new Error(`the output has no line like /${pattern}/`);
  return match.slice(1).map(Number);
}

export function quantity(value: number, unit: string): string {
  return unit === '/s' ? formatNumber(value) : `${formatNumber(value)} ${unit.replace('us', 'µs')}`;
}

/** Our value, with the baseline's in parentheses. */
export function pair({ ours, base, unit }: Figure): string {
  return `${quantity(ours, unit)} (${quantity(base, unit)})`;
}
