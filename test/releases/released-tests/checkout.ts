// Assembles a checkout that has the tests and the manual of a release, and this version's product.

import { cpSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';

/** Released tests may import source files that no longer exist, so the old `src` is the base. */
const FROM_RELEASE = ['test', 'docs', 'README.md', 'vitest.config.ts', 'src'];
const NOT_COPIED = [
  'test',
  'docs',
  'README.md',
  'vitest.config.ts',
  'node_modules',
  '.git',
  'data',
];
/** These start the product through its internal interfaces, so they must match its source. */
const DRIVERS = ['test/e2e/smtp/node.ts'];

export function assembleCheckout(release: string, target: string): void {
  const copy = (from: string, name: string): void =>
    cpSync(join(from, name), join(target, name), {
      recursive: true,
      filter: (path) => path !== join(REPOSITORY, 'dist/programs'),
    });
  for (const name of FROM_RELEASE) copy(release, name);
  for (const name of readdirSync(REPOSITORY)) {
    if (!NOT_COPIED.includes(name)) copy(REPOSITORY, name);
  }
  for (const name of DRIVERS) copy(REPOSITORY, name);
  symlinkSync(join(REPOSITORY, 'node_modules'), join(target, 'node_modules'));
  // The release's global setup would rebuild dist/, and the mixed source does not compile.
  // A stale build makes the tests load that source, of which dist/ has only this version's files.
  writeFileSync(
    join(target, 'test/harness/fresh-build.ts'),
    'export function setup() {}\nexport const isBuildStale = () => true;\n',
  );
}
