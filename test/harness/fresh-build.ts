// Vitest's global setup: rebuilds dist/ if it is older than the source and one of the selected test
// files uses it. It runs before any worker starts, so no test sees a half-written build.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { isBuildStale, isStale } from '../../scripts/stale-build.mjs';
import { REPOSITORY } from './repository.js';

const PROGRAMS_STAMP = 'dist/test-programs/.built';

/** The ways in which a test reaches dist/. */
const USES_BUILD =
  /bin\/helios-|['/]dist['/]|\bATLASD\b|\b(?:startAlone|new Daemon|atlasd|installPackage|runCompiled)\(/;
const USES_PROGRAMS = /\brunCompiled\(/;
/** These files define the names above. Tests also import them to run other programs. */
const DEFINITIONS = /\/harness\/(?:daemon|programs|fresh-build)\.ts$/;

/** Whether one of the test files, or test code that they import, matches `use`. */
export function usesBuild(files: readonly string[], use = USES_BUILD): boolean {
  const reached = new Set(files);
  for (const file of reached) {
    if (!file.startsWith(join(REPOSITORY, 'test/')) || DEFINITIONS.test(file)) continue;
    if (!existsSync(file)) continue;
    const text = readFileSync(file, 'utf8');
    if (use.test(text)) return true;
    for (const [, name] of text.matchAll(/'(\.\.?\/[^']+)\.js'/g)) {
      reached.add(join(dirname(file), `${name}.ts`));
    }
  }
  return false;
}

function rebuildIfStale(files: readonly string[]): void {
  const options = { cwd: REPOSITORY, stdio: 'inherit' } as const;
  if (!usesBuild(files)) return;
  if (isBuildStale()) {
    console.log('dist/ is out of date; building');
    execFileSync('npm', ['run', '--silent', 'build'], options);
  }
  if (usesBuild(files, USES_PROGRAMS) && isStale(REPOSITORY, PROGRAMS_STAMP, ['src', 'test'])) {
    const pendingStamp = join(REPOSITORY, 'dist/.building');
    writeFileSync(pendingStamp, '');
    execFileSync('node_modules/.bin/tsc', ['-p', 'test/tsconfig.programs.json'], options);
    renameSync(pendingStamp, join(REPOSITORY, PROGRAMS_STAMP));
  }
}

export function setup(project: TestProject): void {
  rebuildIfStale(project.vitest.state.getPaths());
  project.onTestsRerun((files) => rebuildIfStale(files.map(({ moduleId }) => moduleId)));
}
