// The passages of the manual and the test files that lines of the documents refer to exist.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readPage } from '../harness/manual.js';
import { REPOSITORY } from '../harness/repository.js';
import { citationsOf } from './line.js';
import { DOCUMENTS } from './scenes.js';

it('the manual describes every difference from the documents', () => {
  const lines = DOCUMENTS.flatMap(([, each]) => each);
  const changes = lines.flatMap((line) => ('change' in line ? [line.change] : []));
  const missing = changes.filter(([page, words]) => {
    return !readPage(page).replace(/\s+/g, ' ').includes(words);
  });
  expect(missing).toEqual([]);
});

it('every cited test file exists', () => {
  const citations = DOCUMENTS.flatMap(([, lines]) => lines.flatMap(citationsOf));
  expect(citations.filter(([file]) => !existsSync(join(REPOSITORY, 'test', file)))).toEqual([]);
});
