// `npm run tool -- guides`: runs the commands of the documents and every test that they cite, then
// prints the status of each line.

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { readResults } from '../../tools/ci/results.js';
import { citationsOf, isProven, titleOf } from './line.js';
import { DOCUMENTS } from './scenes.js';

const citations = DOCUMENTS.flatMap(([, lines]) => lines.flatMap(citationsOf));
const files = new Set(citations.map((file) => `test/${file}`));
const directory = temporaryDirectory();
const report = join(directory, 'report.json');
const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
const args = ['run', ...reporters, 'test/docs/guides', ...files];
process.exitCode = spawnSync('node_modules/.bin/vitest', args, { stdio: 'inherit' }).status ?? 1;
const results = readResults(report);
rmSync(directory, { recursive: true });

for (const [name, lines] of DOCUMENTS) {
  console.log(`\n${name}`);
  for (const line of lines) {
    const holds = isProven(line, results);
    if (!holds) process.exitCode = 1;
    console.log(
      `  ${holds ? titleOf(line) : titleOf(line).replace(/^works/, 'FAILED OR SKIPPED')}`,
    );
  }
}
