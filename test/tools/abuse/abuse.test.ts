// A short run of `npm run tool -- abuse`, with little data. Long waits do not count in it; errors,
// also in the logs, and elections do.

import { expect, it } from 'vitest';
import { runCompiled } from '../../harness/programs.js';

const RUN_MS_MAX = 300_000;

const ROWS = ['LPOS', 'largest value at a follower', 'returns', '30 MB'];

it('well-behaved clients are served whatever others do', { timeout: RUN_MS_MAX }, async () => {
  const args = ['--scale', '0.01', '--only', ROWS.join(',')];
  const { code, output } = await runCompiled('tools/abuse/main', args, RUN_MS_MAX);
  expect(output).toContain(`\n${ROWS.length} rows, 0 wrong\n`);
  expect(code).toBe(0);
});
