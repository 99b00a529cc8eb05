// The result of a run: what went wrong, the printed table, and the files that a failed run leaves.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Daemon, unexpectedErrors } from '../../harness/daemon.js';
import { describe } from './check/history.js';
import type { CheckResult, Violation } from './check/verdict.js';
import type { Recorder } from './workload/recorder.js';

export interface Totals {
  parts: number;
  undecided: number;
  transactions: number;
  readonly violations: Violation[];
  /** Errors outside of the history: a node that ended, or a cluster that did not recover. */
  readonly failures: string[];
}

export function emptyTotals(): Totals {
  return { parts: 0, undecided: 0, transactions: 0, violations: [], failures: [] };
}

export const UNDECIDED_SHARE_MAX = 0.01;

export function addToTotals(totals: Totals, result: CheckResult, transactions: number): void {
  totals.parts += result.parts;
  totals.undecided += result.undecided;
  totals.transactions += transactions;
  totals.violations.push(...result.violations);
}

export function exitCodeOf(totals: Totals): number {
  if (totals.violations.length + totals.failures.length > 0) return 1;
  return totals.undecided > totals.parts * UNDECIDED_SHARE_MAX ? 4 : 0;
}

/** Unexpected exits of nodes, and errors in their logs that `explained` does not match. */
export function failuresOf(nodes: readonly Daemon[], explained: RegExp): string[] {
  const exits = nodes.flatMap(({ unexpectedExits }) => unexpectedExits);
  return [...exits, ...unexpectedErrors(nodes, explained)];
}

/** Prints the result, writes violations to `directory` and returns the exit code. */
export function reportResults(
  totals: Totals,
  recorder: Recorder,
  faults: ReadonlyMap<string, number>,
  seed: number,
  directory: string,
): number {
  totals.failures.push(...recorder.unexpected.slice(0, 20));
  writeViolations(totals, directory);
  console.log(summary(totals, recorder, faults));
  for (const failure of totals.failures.slice(0, 50)) console.log(`failure: ${failure}`);
  for (const { kind, text } of totals.violations.slice(0, 10)) console.log(`${kind}: ${text}`);
  const code = exitCodeOf(totals);
  console.log(code === 0 ? 'nothing wrong' : `wrong; seed ${seed}, see ${directory}`);
  return code;
}

/** One line for each name and value. */
function summary(totals: Totals, recorder: Recorder, faults: ReadonlyMap<string, number>): string {
  const of = (kind: Violation['kind']): number =>
    totals.violations.filter((violation) => violation.kind === kind).length;
  const { counts, longestGap } = recorder;
  const injected = [...faults].map(([name, count]) => `${name} ${count}`).join(', ');
  const rows: ReadonlyArray<readonly [string, string | number]> = [
    ['acknowledged', counts.acknowledged],
    ['definite failures', counts.definite],
    ['unknown', counts.unknown],
    ['transactions aborted', counts.aborted],
    ['parts judged', totals.parts],
    ['parts undecided', totals.undecided],
    ['list transactions judged', totals.transactions],
    ['lost', of('lost')],
    ['duplicated', of('duplicated')],
    ['stale', of('stale')],
    ['other anomalies', of('anomaly')],
    ['other failures', totals.failures.length],
    ['longest without a write', `${(longestGap.length / 1000).toFixed(2)} s`],
    ['faults', injected === '' ? 'none' : injected],
  ];
  return rows.map(([name, value]) => `${name.padEnd(26)}${value}`).join('\n');
}

/** Writes each violation with its operations to the directory of the run. */
function writeViolations(totals: Totals, directory: string): void {
  totals.violations.slice(0, 50).forEach((violation, i) => {
    const lines = [...violation.operations].sort((a, b) => a.call - b.call).map(describe);
    const text = `${violation.kind}: ${violation.text}\n\n${lines.join('\n')}\n`;
    writeFileSync(join(directory, `violation-${i + 1}.txt`), text);
  });
}
