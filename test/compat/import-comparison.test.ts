// Imports a real server while it executes random commands with short expiries. The target must end
// equal to the source, or the import must stop for a reason that the manual gives. For 300 seeds:
//
//   HELIOS_REDIS_SERVER=FILE HELIOS_IMPORTS=300 npx vitest run compat/import-comparison

import { describe, expect, it, onTestFinished } from 'vitest';
import { HAS_REDIS_7_2 } from '../harness/redis-server.js';
import { FUZZ_SEED, tries } from '../harness/scale.js';
import { Rig } from '../tools/migration/rig.js';
import { Lane } from './import-comparison/lane.js';
import { drawScenario } from './import-comparison/scenario.js';

const SEEDS = Number(process.env.HELIOS_IMPORTS ?? tries(64));
/** The cutover of a part waits for two seconds, so several imports run at once. */
const LANES = Math.min(4, SEEDS);

describe.skipIf(!HAS_REDIS_7_2)('a live import', () => {
  it('ends equal to its source', { timeout: 120_000 + SEEDS * 5000 }, async () => {
    const rig = new Rig();
    onTestFinished(() => rig.close());
    const seeds = Array.from({ length: SEEDS }, (_, at) => FUZZ_SEED + at).values();
    const failures: string[] = [];
    let stopped = 0;
    const work = async (lane: Lane): Promise<void> => {
      for (const seed of seeds) {
        await lane.run(drawScenario(seed)).then(
          (outcome) => outcome === 'stopped' && stopped++,
          (error: Error) => failures.push(`seed ${seed}: ${error.message}`),
        );
      }
    };
    const lanes = await Promise.all(Array.from({ length: LANES }, () => Lane.start(rig)));
    await Promise.all(lanes.map(work));
    expect(failures.join('\n')).toBe('');
    // The accepted stops must not swallow the comparison.
    expect(stopped).toBeLessThanOrEqual(Math.ceil(SEEDS / 3));
  });
});
