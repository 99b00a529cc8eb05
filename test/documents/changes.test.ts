// Where a line of a document works only with a change, the manual describes that change.

import { expect, it } from 'vitest';
import { readPage } from '../harness/manual.js';
import { DOCUMENTS } from './scenes.js';

it('the manual describes every difference from the documents', () => {
  const lines = DOCUMENTS.flatMap(([, each]) => each);
  const changes = lines.flatMap((line) => ('change' in line ? [line.change] : []));
  const missing = changes.filter(([page, words]) => {
    return !readPage(page).replace(/\s+/g, ' ').includes(words);
  });
  expect(missing).toEqual([]);
});
