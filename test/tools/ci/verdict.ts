// Decides whether a CI run has passed, and builds its summary.

import { type Result, titleOf, wasRetried } from './results.js';
import { reasonToSkip } from './skips.js';

export interface Verdict {
  readonly isPassed: boolean;
  readonly lines: readonly string[];
}

/** `otherFailures` are those outside any test, such as a failed lint. */
export function verdictOf(results: readonly Result[], otherFailures: readonly string[]): Verdict {
  const failures = [...otherFailures];
  const skips: string[] = [];
  let passed = 0;
  for (const result of results) {
    const reason = reasonToSkip(result);
    if (result.status === 'passed') passed++;
    else if (result.status === 'failed') failures.push(withCause(result));
    else if (reason !== null) skips.push(`${titleOf(result)} (${reason})`);
    else failures.push(`${titleOf(result)} (skipped, but not listed in test/tools/ci/skips.ts)`);
  }
  if (passed === 0) failures.push('no test passed');
  return {
    isPassed: failures.length === 0,
    lines: [
      ...skips.map((line) => `ci: skipped ${line}`),
      ...results.filter(wasRetried).map((result) => `ci: RETRIED ${withCause(result)}`),
      ...failures.map((line) => `ci: FAILED ${line}`),
      `${passed} passed, ${failures.length} failed, ${skips.length} skipped`,
    ],
  };
}

function withCause(result: Result): string {
  return result.cause ? `${titleOf(result)} (${result.cause})` : titleOf(result);
}
