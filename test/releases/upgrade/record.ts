// `npm run tool -- record VERSION` builds a release and writes its fixtures: `data` that it stored,
// a log to `replay`, and the `results` of its state machine. --only selects one of the three.

import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { builtRelease, RELEASES, type Release } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { fixturePath } from './fixtures.js';
import { makeData, makeReplayData } from './make-data.js';

const RECORDED_TESTS = [
  'collections',
  'counted-work',
  'destinations',
  'fast-paths',
  'server-commands',
].map((name) => `test/releases/upgrade/${name}.test.ts`);

function recordResults(release: Release): void {
  rmSync(fixturePath(`${release}-results.json.gz`), { force: true });
  // All tests write to one file, so they run one after the other.
  const args = ['run', '--no-file-parallelism', '--passWithNoTests', ...RECORDED_TESTS];
  execFileSync('node_modules/.bin/vitest', args, {
    cwd: REPOSITORY,
    env: { ...process.env, HELIOS_RECORD: release },
    stdio: 'inherit',
  });
}

const WRITERS = { data: makeData, replay: makeReplayData, results: recordResults };

const { values, positionals } = parseArgs({
  options: { only: { type: 'string' } },
  allowPositionals: true,
});
const release = RELEASES.find((each) => each === positionals[0]);
if (release === undefined) throw new Error(`Name one of the releases ${RELEASES.join(', ')}`);
const selected = Object.entries(WRITERS).filter(([name]) => name === (values.only ?? name));
if (selected.length === 0) throw new Error(`--only takes ${Object.keys(WRITERS).join(', ')}`);

builtRelease(release);
for (const [name, write] of selected) {
  console.log(`Recording the ${name} of ${release}`);
  await write(release);
}
process.exit(0);
