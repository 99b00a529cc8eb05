// Checks that pages quote the example files verbatim. `vitest -u` updates the pages.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readPage } from '../../harness/manual.js';
import { REPOSITORY } from '../../harness/repository.js';

const PAGES = ['docs/jobs/coordination.md', 'docs/jobs/smtp.md'];
/** Matches a link to an example and the code block that follows it. */
const EXAMPLE_BLOCK =
  /(\(\.\.\/\.\.\/(examples\/[\w-]+\.mjs)\)(?:(?!```).)*?```js\n).*?(?=^```$)/gms;

it.each(PAGES)('the code blocks of %s match the example files that it links to', async (page) => {
  const shown = new Set<string>();
  const text = readPage(page).replace(EXAMPLE_BLOCK, (_, before: string, file: string) => {
    shown.add(file);
    // Omit the header comment, which is meant for readers of the standalone file.
    return before + readFileSync(join(REPOSITORY, file), 'utf8').replace(/^(?:\/\/.*\n)+\n/, '');
  });
  expect(shown.size).toBeGreaterThan(0);
  await expect(text).toMatchFileSnapshot(join(REPOSITORY, page));
});
