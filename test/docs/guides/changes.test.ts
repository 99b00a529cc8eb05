// Checks that the manual pages and test files cited as evidence exist.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { REPOSITORY } from '../../harness/repository.js';
import { citationsOf } from './line.js';
import { DOCUMENTS } from './scenes.js';

it('every cited manual page exists', () => {
  const lines = DOCUMENTS.flatMap(([, each]) => each);
  const changes = lines.flatMap((line) => ('change' in line ? [line.change] : []));
  expect(changes.filter((page) => !existsSync(join(REPOSITORY, page)))).toEqual([]);
});

it('every cited test file exists', () => {
  const citations = DOCUMENTS.flatMap(([, lines]) => lines.flatMap(citationsOf));
  expect(citations.filter((file) => !existsSync(join(REPOSITORY, 'test', file)))).toEqual([]);
});
