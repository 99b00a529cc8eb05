// Scales the number of iterations in randomized tests, and the rows of exhaustive tables.

/** 1 in `npm test`, more in `npm run tool -- long`. */
export const SCALE = Number(process.env.HELIOS_TEST_SCALE ?? 1);

/** The seed of fuzz and property tests. It is fixed, except in a long run. */
export const FUZZ_SEED = Number(
  process.env.HELIOS_FUZZ_SEED ?? (SCALE === 1 ? 1 : Date.now() % 2 ** 31),
);

/** `npm test` and `test:quick` run a sample of costly cases. CI and direct Vitest calls run all. */
export const IS_SAMPLING = ['quick', 'standard'].includes(process.env.HELIOS_TEST_TIER ?? '');
const SAMPLING_STEP = IS_SAMPLING ? 5 : 1;

/** The number of iterations to run out of `count`. */
export function sampled(count: number): number {
  return Math.ceil(count / SAMPLING_STEP);
}

/** The rows of a costly table to run. The last row, usually the newest, is always among them. */
export function sampleOf<T>(rows: readonly T[]): T[] {
  return rows.filter((_, at) => (rows.length - 1 - at) % SAMPLING_STEP === 0);
}

/** Number of iterations: a quarter of `count` in CI, and `count` times SCALE in a long run. */
export function tries(count: number): number {
  return SCALE === 1 ? sampled(Math.ceil(count / 4)) : count * SCALE;
}
