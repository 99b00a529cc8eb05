// How much the tests try.

/** Set by `.ci/run`. For single slow tests; test/tiers.ts selects whole files. */
export const WITH_SLOW = process.env.HELIOS_TEST_SLOW === 'yes';

/** 1 in `npm test`, more in `npm run tool -- long`. */
export const SCALE = Number(process.env.HELIOS_TEST_SCALE ?? 1);

/** How often something random is tried that a long run tries `count` times SCALE. */
export function tries(count: number): number {
  return SCALE === 1 ? Math.ceil(count / 4) : count * SCALE;
}
