// CI fails whenever a test failed or did not run, in any of its runs.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type GuideCheck, isProven } from '../../docs/guides/line.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { mergeRuns, type Result, readResults, slowestFiles, wasRetried } from './results.js';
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
    lines: [expect.stringContaining('npm run tool -- package'), '1 passed, 0 failed, 1 skipped'],
  });
});

it('a retried test is named, even if other runs passed it at once', () => {
  const runs = [result('passed'), { ...result('passed'), cause: 'timeout' }, result('passed')];
  expect(verdictOf(mergeRuns(runs.map((each) => [each])), [])).toEqual({
    isPassed: true,
    lines: [
      'ci: RETRIED compat/lists.test.ts: lists agree (timeout)',
      '1 passed, 0 failed, 0 skipped',
    ],
  });
});

it("Vitest's report tells a retried test from one that passed at once", async () => {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  const tests = `let tries = 0;
    it('flaky', () => expect(++tries).toBe(2));
    it('steady', () => expect(tries).toBe(2));`;
  writeFileSync(join(root, 'a.test.js'), tests);
  const report = join(root, 'report.json');
  const flags = [
    `--root=${root}`,
    '--globals',
    '--retry=1',
    '--reporter=json',
    `--outputFile=${report}`,
  ];
  const { code, output } = await run(join(REPOSITORY, 'node_modules/.bin/vitest'), [
    'run',
    ...flags,
  ]);
  expect(code, output).toBe(0);
  expect(readResults(report).map(wasRetried)).toEqual([true, false]);
  expect(slowestFiles(report, 10)).toEqual([expect.stringMatching(/^\d+ s .*a\.test\.js$/)]);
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
])('CI fails if %s', (_, results, failures) => {
  expect(verdictOf(mergeRuns([results]), failures).isPassed).toBe(false);
});

it('a claim of a document is proven only by a cited test that passed', () => {
  const line: GuideCheck = { fact: 'lists', tests: ['compat/lists.test.ts'] };
  expect(isProven(line, [result('passed')])).toBe(true);
  expect(isProven(line, [result('skipped')])).toBe(false);
  expect(isProven(line, [result('passed'), result('failed')])).toBe(false);
  expect(isProven(line, [result('passed', 'compat/sets.test.ts')])).toBe(false);
});
