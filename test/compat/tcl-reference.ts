// Reads and writes the list of Tcl tests that a server passes, one `unit || test` per line.
// tcl-suite.ts compares a run with the list of a real server.

import { readFileSync, writeFileSync } from 'node:fs';

/** Test names by unit, listed once per run of the test. */
export type PassedTests = ReadonlyMap<string, readonly string[]>;

export function writePassed(file: string, passed: PassedTests): void {
  const rows = [...passed].flatMap(([unit, names]) => names.map((name) => `${unit} || ${name}\n`));
  writeFileSync(file, rows.join(''), 'latin1');
}

export function readPassed(file: string): PassedTests {
  const passed = new Map<string, string[]>();
  for (const row of readFileSync(file, 'latin1').split('\n')) {
    const at = row.indexOf(' || ');
    if (at < 0) continue;
    const unit = row.slice(0, at);
    if (!passed.has(unit)) passed.set(unit, []);
    passed.get(unit)!.push(row.slice(at + 4));
  }
  return passed;
}

/** The multiset difference `expected` minus `passed`. */
export function missingTests(expected: readonly string[], passed: readonly string[]): string[] {
  const left = new Map<string, number>();
  for (const name of passed) left.set(name, (left.get(name) ?? 0) + 1);
  return expected.filter((name) => {
    const count = left.get(name) ?? 0;
    if (count > 0) left.set(name, count - 1);
    return count === 0;
  });
}
