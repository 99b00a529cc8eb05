// The disk faults of `npm run tool -- chaos-degraded`, with real daemons and clients.

import { describe, expect, it } from 'vitest';
import { runCompiled } from '../../../harness/programs.js';

const RUN_MS_MAX = 300_000;

describe('npm run tool -- chaos-degraded', () => {
  it.each([
    'frozen-disk/leader',
    'slow-disk/leader',
    'read-only-disk/follower',
    'nearly-full-disk/follower',
  ])('passes for %s', { timeout: RUN_MS_MAX }, async (name) => {
    const { code, output } = await runCompiled(
      'tools/chaos/degraded/main',
      ['--only', name],
      RUN_MS_MAX,
    );
    expect(code, output).toBe(0);
    expect(output).toContain(`ok ${name}`);
  });
});
