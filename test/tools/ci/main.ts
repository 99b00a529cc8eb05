// The last step of .ci/run: `main.js [--failed STEP]... REPORT...` prints the summary of all runs.
// --skip-documents is for runs that do not include the tests that docs/guides/ cites.

import { basename } from 'node:path';
import { parseArgs } from 'node:util';
import { isProven, titleOf } from '../../docs/guides/line.js';
import { DOCUMENTS } from '../../docs/guides/scenes.js';
import { mergeRuns, readResults, slowestFiles } from './results.js';
import { verdictOf } from './verdict.js';

const { values, positionals } = parseArgs({
  options: {
    failed: { type: 'string', multiple: true, default: [] },
    'skip-documents': { type: 'boolean' },
  },
  allowPositionals: true,
});
const results = mergeRuns(positionals.map((report) => readResults(report)));
const documents = values['skip-documents'] ? [] : DOCUMENTS;
const unproven = documents
  .flatMap(([, lines]) => lines)
  .filter((line) => 'tests' in line && !isProven(line, results))
  .map((line) => `documents: a cited test did not pass for "${titleOf(line)}"`);
const { isPassed, lines } = verdictOf(results, [...values.failed, ...unproven]);
for (const report of positionals) {
  console.log(
    `ci: slowest in ${basename(report, '.json')}: ${slowestFiles(report, 10).join(', ')}`,
  );
}
console.log(lines.join('\n'));
process.exitCode = isPassed ? 0 : 1;
