// Runs the sharded scenario of `npm run tool -- upgrade`.

import { expect, it } from 'vitest';
import { runCompiled } from '../../harness/programs.js';
import { hasRelease, PREVIOUS_RELEASE } from '../../harness/releases.js';

const RUN_MS_MAX = 600_000;

it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `a rolling upgrade from ${PREVIOUS_RELEASE} with two shards, mail and jobs loses nothing`,
  { timeout: RUN_MS_MAX + 10_000 },
  async () => {
    const args = ['--only-shards'];
    const { code, output } = await runCompiled('releases/upgrade/main', args, RUN_MS_MAX);
    expect(code, output).toBe(0);
    expect(output).toContain('nothing lost');
  },
);
