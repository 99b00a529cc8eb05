// Finds, packs and unpacks the files in test/releases/fixtures.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../../harness/repository.js';

export function fixturePath(name: string): string {
  return join(REPOSITORY, 'test/releases/fixtures', name);
}

/** Writes the folder `name` of `parent` to VERSION-NAME.tgz. */
export function packFixture(release: string, name: string, parent: string): void {
  const flags = ['--exclude=helios.reserve', '--exclude=*.lock', '--owner=0', '--group=0'];
  const tar = execFileSync('tar', [...flags, '-C', parent, '-cf', '-', name], {
    maxBuffer: 2 ** 28,
  });
  writeFileSync(
    fixturePath(`${release}-${name}.tgz`),
    execFileSync('gzip', ['-9n'], { input: tar }),
  );
}

/** Unpacks VERSION-NAME.tgz into a new directory below `parent`, and returns its folder. */
export function unpackFixture(release: string, name: string, parent: string): string {
  const target = mkdtempSync(join(parent, `${release}-`));
  execFileSync('tar', ['-xzf', fixturePath(`${release}-${name}.tgz`), '-C', target]);
  return join(target, name);
}
