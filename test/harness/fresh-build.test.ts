// Tests the detection of a stale build, and of the test files that need a build.

import { mkdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isStale } from '../../scripts/stale-build.mjs';
import { usesBuild } from './fresh-build.js';
import { REPOSITORY } from './repository.js';
import { temporaryDirectory } from './temporary-directory.js';

it.each<[string, (root: string) => void]>([
  ['a source file changes', (root) => writeFileSync(join(root, 'src/a/b.lua'), 'new')],
  ['a source file is added', (root) => writeFileSync(join(root, 'src/a/c.ts'), '')],
  ['a source file is removed', (root) => rmSync(join(root, 'src/a/b.lua'))],
  ['the stamp is missing', (root) => rmSync(join(root, 'stamp'))],
])('a build is stale when %s', (_, change) => {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'src/a'), { recursive: true });
  for (const name of ['src/a/b.lua', 'stamp']) writeFileSync(join(root, name), '');
  for (const name of ['src', 'src/a', 'src/a/b.lua', 'stamp']) utimesSync(join(root, name), 1, 1);
  expect(isStale(root, 'stamp', ['src'])).toBe(false);
  change(root);
  expect(isStale(root, 'stamp', ['src'])).toBe(true);
});

it.each([
  ['integration/cluster/quorum', true],
  ['compat/mixture', true],
  ['docs/manual/upgrade', true],
  ['releases/notices', true],
  ['compat/lists', false],
  ['unit/store/storage/record', false],
])('%s needs a build: %s', (name, expected) => {
  expect(usesBuild([join(REPOSITORY, `test/${name}.test.ts`)])).toBe(expected);
});
