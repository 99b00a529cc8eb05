// Scales the number of iterations in randomized tests.

/** Enables individual slow tests. Set by `.ci/run`; test/tiers.ts selects whole files. */
export const WITH_SLOW = process.env.HELIOS_TEST_SLOW === 'yes';

/** 1 in `npm test`, more in `npm run tool -- long`. */
export const SCALE = Number(process.env.HELIOS_TEST_SCALE ?? 1);

/** Number of iterations: a quarter of `count` normally, `count` times SCALE in a long run. */
export function tries(count: number): number {
  return SCALE === 1 ? Math.ceil(count / 4) : count * SCALE;
}
