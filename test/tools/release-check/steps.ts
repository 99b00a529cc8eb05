// The steps that every release must pass, in the order in which they run. drills.ts has the others.

import { createHash } from 'node:crypto';
import { DEBOOTSTRAP, OLD_BUILDS, ROOT, XFSPROGS } from './requirements.js';
import type { Step } from './step.js';
import { tool } from './tool-step.js';

const EVERYTHING = ['.'];
/** The source of the store, with the layers that it is built on. */
const STORE = ['src/store', 'src/programs/atlasd', 'src/base', 'src/platform'];

/** A test that CI skips in favor of a tool is not a gap, because that tool is a step too. */
const CI_SKIPS = /^ci: skipped (?!.*npm run tool -- )/;

/**
 * Each version gets fresh seeds. All of its commits get the same ones, so a fix has to pass the
 * seed that failed, and no commit can pass by drawing other ones.
 */
export function seedOf(version: string): number {
  const hash = createHash('sha256').update(version).digest('hex');
  return 1 + Number.parseInt(hash.slice(0, 7), 16);
}

export function simulatorSweep(name: string, firstSeed: number, seeds: number): Step {
  return {
    name,
    command: `npm run -s sim -- --profile all --from ${firstSeed} --seeds ${seeds}`,
    minutes: Math.ceil(seeds * 0.03),
  };
}

export function requiredSteps(seed: number): Step[] {
  return [
    // CI comes first, because it installs the Debian packages that later steps use.
    {
      name: 'ci',
      command: '.ci/run',
      minutes: 37,
      needs: [ROOT],
      skips: CI_SKIPS,
      repeatAfter: EVERYTHING,
    },
    {
      name: 'ci-long',
      command: '.ci/run --long',
      minutes: 25,
      needs: [ROOT],
      skips: CI_SKIPS,
      repeatAfter: EVERYTHING,
    },
    { name: 'npm-test', command: 'npm test', minutes: 6 },
    { name: 'test-types', command: 'npm run -s check:tests', minutes: 2 },
    tool('package', 6),
    { ...tool('upgrade', 3), repeatAfter: STORE },
    { ...simulatorSweep('sim-1', seed, 200), repeatAfter: STORE },
    simulatorSweep('sim-2', seed + 200, 300),
    tool('fuzz-disk', 5, { env: `HELIOS_FUZZ_SEED=${seed}` }),
    tool(`power-cuts --cuts 5 --seed ${seed}`, 2, { needs: [ROOT, XFSPROGS] }),
    tool('chaos-degraded', 12),
    tool('abuse', 10),
    tool('deploy-short', 10, { needs: [ROOT, OLD_BUILDS, DEBOOTSTRAP] }),
  ];
}
