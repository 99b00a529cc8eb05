// `npm run tool -- released-tests [--from VERSION] [--workers N] [FILTER...]` runs a release's own
// tests of public behavior against this build. Each failure is a regression, unless exceptions.txt
// lists it.

import { spawnSync } from 'node:child_process';
import { chmodSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { builtRelease, RELEASES, releasesSince } from '../../harness/releases.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { readResults } from '../../tools/ci/results.js';
import { readExceptions } from '../exceptions.js';
import { assembleCheckout } from './checkout.js';
import { isPublicTest } from './selection.js';
import { judgeResults } from './verdict.js';

/** Earlier releases arranged their tests differently. */
const SUPPORTED = releasesSince('0.6.0');

const { values, positionals: filters } = parseArgs({
  options: {
    from: { type: 'string', default: RELEASES.at(-1)! },
    workers: { type: 'string', default: '3' },
  },
  allowPositionals: true,
});
const release = SUPPORTED.find((version) => version === values.from);
if (release === undefined) throw new Error(`--from takes one of ${SUPPORTED.join(', ')}`);

const checkout = realpathSync(temporaryDirectory());
try {
  // Some tests start programs as other users.
  chmodSync(checkout, 0o755);
  assembleCheckout(builtRelease(release), checkout);
  const files = readdirSync(join(checkout, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(isPublicTest)
    .filter((file) => filters.length === 0 || filters.some((filter) => file.includes(filter)));
  if (files.length === 0) throw new Error(`no test of ${release} matches ${filters.join(' ')}`);
  const report = join(checkout, 'report.json');
  const options = [
    `--maxWorkers=${values.workers}`,
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${report}`,
  ];
  const paths = files.map((file) => `test/${file}`);
  spawnSync('node_modules/.bin/vitest', ['run', ...options, ...paths], {
    cwd: checkout,
    // Releases up to 0.7.0 skip their slow tests without this variable.
    env: { ...process.env, HELIOS_TEST_SLOW: 'yes' },
    stdio: 'inherit',
  });
  const results = readResults(report, checkout);
  const { isPassed, lines } = judgeResults(release, results, readExceptions('test'));
  console.log(lines.join('\n'));
  process.exitCode = isPassed ? 0 : 1;
} finally {
  rmSync(checkout, { recursive: true });
}
