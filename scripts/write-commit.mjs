// Records the current commit in dist/commit for --version. Outside a git checkout, as in the
// container build, it uses HELIOS_COMMIT. If neither is available, it deletes the file.

import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';

const FILE = 'dist/commit';

function git(...args) {
  return execFileSync('git', args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  }).trim();
}

function commitOf() {
  try {
    // The package may lie inside the checkout of another project.
    if (git('rev-parse', '--show-prefix') === '' && git('ls-files', 'package.json') !== '') {
      const isModified = git('status', '--porcelain', '--untracked-files=no') !== '';
      return git('rev-parse', '--short=7', 'HEAD') + (isModified ? '.modified' : '');
    }
  } catch {
    // There is no git, or no checkout.
  }
  const given = process.env.HELIOS_COMMIT ?? '';
  return /^[0-9a-f]{7,64}$/.test(given) ? given.slice(0, 7) : '';
}

const commit = commitOf();
if (commit === '') rmSync(FILE, { force: true });
else writeFileSync(FILE, commit);
