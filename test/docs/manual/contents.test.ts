// Checks the manual's runbooks, repository paths and line lengths.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES, readPage } from '../../harness/manual.js';
import { REPOSITORY } from '../../harness/repository.js';

it('every example alert has a runbook', () => {
  const alerts = readPage('examples/monitoring/alerts.yml').match(/(?<=- alert: )\w+/g)!;
  const runbooks = readPage('docs/operate/alerts.md').match(/(?<=^## ).*/gm)!;
  expect(runbooks.sort()).toEqual(alerts.sort());
});

it('the repository paths that pages name exist', () => {
  const paths = PAGES.flatMap(
    (page) => readPage(page).match(/(?<=`)(?:src|test|examples|bin)\/[\w./-]+(?=`)/g) ?? [],
  );
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !existsSync(join(REPOSITORY, path)))).toEqual([]);
});

it('lines have at most 120 characters, except in reference tables', () => {
  const long = [...PAGES, 'CHANGELOG.md'].flatMap((page) =>
    readPage(page)
      .split('\n')
      .filter((line) => !(page.startsWith('docs/reference/') && line.startsWith('|')))
      .filter((line) => line.length > 120),
  );
  expect(long).toEqual([]);
});
