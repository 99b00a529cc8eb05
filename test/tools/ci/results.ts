// Reads the JSON reports of one or more Vitest runs.

import { existsSync, readFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';

export interface Result {
  /** Relative to test/. */
  readonly file: string;
  /** Includes the names of the enclosing suites. */
  readonly name: string;
  readonly status: 'passed' | 'failed' | 'skipped';
  /** The first line of the test's error. A passed test has one only if it was retried. */
  readonly cause?: string | undefined;
}

interface TestReport {
  readonly fullName: string;
  readonly status: string;
  readonly failureMessages: readonly string[] | null;
}

interface FileReport {
  readonly name: string;
  readonly status: string;
  readonly message: string;
  readonly startTime: number;
  readonly endTime: number;
  readonly assertionResults: readonly TestReport[];
}

export function readResults(report: string, checkout = REPOSITORY): Result[] {
  if (!existsSync(report)) {
    return [{ file: basename(report), name: 'the run wrote no report', status: 'failed' }];
  }
  return filesIn(report).flatMap((file) => resultsOf(file, checkout));
}

/** The files whose tests took longest in one run, as `12 s unit/a.test.ts`. */
export function slowestFiles(report: string, count: number): string[] {
  return (existsSync(report) ? filesIn(report) : [])
    .map(({ name, startTime, endTime }) => ({ name, ms: endTime - startTime }))
    .sort((a, b) => b.ms - a.ms)
    .slice(0, count)
    .map(
      ({ name, ms }) => `${Math.round(ms / 1000)} s ${relative(join(REPOSITORY, 'test'), name)}`,
    );
}

function filesIn(report: string): readonly FileReport[] {
  return JSON.parse(readFileSync(report, 'utf8')).testResults;
}

function resultsOf(report: FileReport, checkout: string): Result[] {
  const file = relative(join(checkout, 'test'), report.name);
  const results = report.assertionResults.map(
    ({ fullName, status, failureMessages }): Result => ({
      file,
      name: fullName,
      status: status === 'passed' || status === 'failed' ? status : 'skipped',
      cause: failureMessages?.[0]?.split('\n')[0],
    }),
  );
  if (report.status === 'failed' && !results.some(({ status }) => status === 'failed')) {
    results.push({ file, name: `failed outside its tests: ${report.message}`, status: 'failed' });
  }
  return results;
}

export function wasRetried({ status, cause }: Result): boolean {
  return status === 'passed' && cause !== undefined;
}

export function titleOf({ file, name }: Result): string {
  return `${file}: ${name}`;
}

/**
 * One result per test. A test has failed if it failed in any run, and is skipped only if every run
 * skipped it. Tests of the same name are told apart by their order.
 */
export function mergeRuns(runs: readonly (readonly Result[])[]): Result[] {
  const merged = new Map<string, Result>();
  for (const run of runs) {
    const seen = new Map<string, number>();
    for (const result of run) {
      const title = titleOf(result);
      seen.set(title, (seen.get(title) ?? 0) + 1);
      const key = `${seen.get(title)} ${title}`;
      const before = merged.get(key)?.status ?? 'skipped';
      const isWorse = result.status === 'failed' || (before === 'passed' && wasRetried(result));
      if (before === 'skipped' || isWorse) merged.set(key, result);
    }
  }
  return [...merged.values()];
}
