// A short run of `npm run tool -- abuse` with little data. It ignores latency, but fails on error
// replies, logged errors and elections.

import { expect, it } from 'vitest';
import { runCompiled } from '../../harness/programs.js';

const RUN_MS_MAX = 300_000;

const ROWS = ['elements (second call)', 'largest value at a follower', 'returns', '30 MB'];

it('well-behaved clients are served alongside abusive ones', { timeout: RUN_MS_MAX }, async () => {
  const args = ['--scale', '0.01', '--only', ROWS.join(',')];
  const { code, output } = await runCompiled('tools/abuse/main', args, RUN_MS_MAX);
  expect(output).toContain(`\n${ROWS.length} rows, 0 wrong\n`);
  expect(code).toBe(0);
});
