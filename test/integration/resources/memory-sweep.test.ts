// A small version of `npm run tool -- memory-sweep`.

import { rmSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { SWEEP_CALLS, type SweepCall } from '../../tools/memory-sweep/calls.js';
import {
  NEARLY_FULL_BYTES,
  type SweepResult,
  sweep,
  titleOf,
} from '../../tools/memory-sweep/sweep.js';

async function resultsOf(calls: readonly SweepCall[], dataBytes: number): Promise<SweepResult[]> {
  const reference = await RedisServer.start(temporaryDirectory());
  onTestFinished(async () => {
    await reference.kill();
    rmSync(reference.dataDir, { recursive: true });
  });
  const results: SweepResult[] = [];
  await sweep({
    calls,
    dataBytes,
    referencePort: reference.port,
    restarts: false,
    onResult: (result) => results.push(result),
  });
  return results;
}

describe.skipIf(!HAS_REDIS || process.platform !== 'linux')(
  'a node with 512 MB',
  { timeout: 300_000 },
  () => {
    test('answers every call while it has little data', async () => {
      const results = await resultsOf(SWEEP_CALLS, 20_000);
      expect(
        results.filter(({ outcome }) => outcome === 'failed' || outcome === 'refused'),
      ).toEqual([]);
      expect(results.filter(({ outcome }) => outcome === 'right').length).toBeGreaterThan(400);
    });

    test('stays within its limit when it is nearly full', async () => {
      const calls = SWEEP_CALLS.filter((call) =>
        /^strings: mget|^list: (?:sort_ro k DESC|sort k BY)/.test(titleOf(call)),
      );
      const results = await resultsOf(calls, NEARLY_FULL_BYTES);
      expect(results.filter(({ outcome }) => outcome === 'failed')).toEqual([]);
      expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['right', 'refused']));
    });
  },
);
