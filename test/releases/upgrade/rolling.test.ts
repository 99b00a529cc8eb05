// Runs the sharded scenario of `npm run tool -- upgrade` for the latest release. That tool, which
// the release check requires, runs it for the earlier ones too.

import { expect, it } from 'vitest';
import { runCompiled } from '../../harness/programs.js';
import { hasRelease, RELEASES } from '../../harness/releases.js';

const RUN_MS_MAX = 600_000;
const LATEST = RELEASES.at(-1)!;

it.skipIf(!hasRelease(LATEST))(
  `a rolling upgrade from ${LATEST} with two shards, mail and jobs loses nothing`,
  { timeout: RUN_MS_MAX + 10_000 },
  async () => {
    const args = ['--from', LATEST, '--only-shards'];
    const { code, output } = await runCompiled('releases/upgrade/main', args, RUN_MS_MAX);
    expect(code, output).toBe(0);
    expect(output).toContain('nothing lost');
  },
);
