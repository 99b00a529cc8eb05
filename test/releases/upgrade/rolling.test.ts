// Runs the sharded scenario of `npm run tool -- upgrade`.

import { expect, it } from 'vitest';
import { runCompiled } from '../../harness/programs.js';
import { hasRelease } from '../../harness/releases.js';

const RUN_MS_MAX = 300_000;

it.skipIf(!hasRelease('0.3.0'))(
  'a rolling upgrade from 0.3.0 with two shards, mail and jobs loses nothing',
  { timeout: RUN_MS_MAX + 10_000 },
  async () => {
    const args = ['--from', '0.3.0', '--only-shards'];
    const { code, output } = await runCompiled('releases/upgrade/main', args, RUN_MS_MAX);
    expect(code, output).toBe(0);
    expect(output).toContain('nothing lost');
  },
);
