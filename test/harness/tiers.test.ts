// The table in test/tiers.ts.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { hasTrait, isSelected, TABLE_PATHS } from '../tiers.js';
import { REPOSITORY } from './repository.js';

const files = readdirSync(join(REPOSITORY, 'test'), { recursive: true, encoding: 'utf8' }).filter(
  (file) => file.endsWith('.test.ts'),
);

it('has no row without a test file', () => {
  expect(TABLE_PATHS.filter((path) => !files.some((file) => file.startsWith(path)))).toEqual([]);
});

it('gives each file to exactly one of the runs of .ci/run and .ci/run --long', () => {
  const runsOf = (file: string) =>
    ['ci-computing', 'ci-waiting', 'long'].filter((run) => isSelected(file, run));
  expect(files.filter((file) => runsOf(file).length !== 1)).toEqual([]);
});

it('lets the most specific row decide', () => {
  expect(isSelected('unit/store/machine/any.test.ts', 'quick')).toBe(true);
  expect(isSelected('unit/store/machine/bounded-state.test.ts', 'standard')).toBe(false);
  expect(isSelected('unit/store/machine/bounded-state.test.ts', 'ci-computing')).toBe(true);
});

it('isolates the files that mock or reload modules, which has no effect on compiled ones', () => {
  const mocking = files.filter((file) =>
    /\bvi\.(?:mock|doMock|resetModules)\(/.test(readFileSync(`test/${file}`, 'utf8')),
  );
  expect(mocking).not.toEqual([]);
  expect(mocking.filter((file) => !hasTrait(file, 'isolated'))).toEqual([]);
});
