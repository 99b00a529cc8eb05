// CI fails whenever a test failed or did not run, in any of its runs.

import { expect, it } from 'vitest';
import { type GuideCheck, isProven } from '../../docs/guides/line.js';
import { mergeRuns, type Result, readResults } from './results.js';
import { verdictOf } from './verdict.js';

const OTHER: Result = { file: 'unit/a.test.ts', name: 'other', status: 'passed' };

function result(status: Result['status'], file = 'compat/lists.test.ts'): Result {
  return { file, name: 'lists agree', status };
}

it.each<[Result['status'][], boolean]>([
  [['skipped', 'passed'], true],
  [['passed', 'skipped'], true],
  [['skipped', 'skipped'], false],
  [['failed', 'passed'], false],
  [['passed', 'failed'], false],
])('a test with the results %j passes CI: %s', (statuses, expected) => {
  const results = mergeRuns(statuses.map((status) => [OTHER, result(status)]));
  expect(verdictOf(results, []).isPassed).toBe(expected);
});

it('a listed skip passes and is printed with its reason', () => {
  expect(verdictOf([OTHER, result('skipped', 'docs/manual/installation.test.ts')], [])).toEqual({
    isPassed: true,
    lines: [expect.stringContaining('npm run tool -- manual'), '1 passed, 0 failed, 1 skipped'],
  });
});

it('a failure is printed with its cause', () => {
  const { lines } = verdictOf([OTHER, { ...result('failed'), cause: 'expected 1 to be 2' }], []);
  expect(lines[0]).toBe('ci: FAILED compat/lists.test.ts: lists agree (expected 1 to be 2)');
});

it.each<[string, Result[], string[]]>([
  ['no test ran', [], []],
  ['another step failed', [OTHER], ['npm run check']],
  ['a report is missing', [OTHER, ...readResults('no-such-report.json')], []],
  ['a skipped test has the name of a passed one', [result('passed'), result('skipped')], []],
])('CI fails if %s', (_, run, failures) => {
  expect(verdictOf(mergeRuns([run]), failures).isPassed).toBe(false);
});

it('a claim of a document is proven only by a cited test that passed', () => {
  const line: GuideCheck = { fact: 'lists', tests: ['compat/lists.test.ts'] };
  expect(isProven(line, [result('passed')])).toBe(true);
  expect(isProven(line, [result('skipped')])).toBe(false);
  expect(isProven(line, [result('passed'), result('failed')])).toBe(false);
  expect(isProven(line, [result('passed', 'compat/sets.test.ts')])).toBe(false);
});
