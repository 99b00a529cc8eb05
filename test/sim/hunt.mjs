// Tests the simulator with mutants: builds each one and runs seeds until one fails. The result is
// that seed.

/** A mutant that survives this many seeds counts as not found. */
export const SEEDS_MAX = 1000;
/** Seeds given to one process at a time. */
const BATCH = 100;

/** The patch of a mutant, for build.mjs. */
export function patchOf({ file, from, to }) {
  return { file: `src/${file}`, from, to };
}

/** Runs seeds until one fails. Resolves with that seed and its failure, or with null. */
async function firstFailure(directory, seeds, profile, { runJob, ms }) {
  const job = { seeds, profiles: [profile], durationMs: ms, untilFailure: true, once: true };
  let passed = 0;
  let found = '';
  const code = await runJob(directory, job, ({ failure }) => {
    if (failure === '') passed++;
    else found = failure;
  });
  const isComplete = code === 0 && passed === seeds.length;
  if (found === '' && !isComplete) found = `the process exited early with code ${code}`;
  return found === '' ? null : { seed: seeds[passed] ?? seeds.at(-1), found };
}

/**
 * The mutant is caught if one seed, alone in a process, fails with it and passes without it.
 * `build` is that of build.mjs. `runJob(directory, job, onSeed)` runs a job in a process and
 * resolves with its exit code. `knownSeed` caught the mutant before, so it runs first.
 */
export async function hunt(mutant, { build, runJob, ms, seedsMax, knownSeed }) {
  const run = (directory, seeds) => firstFailure(directory, seeds, mutant.profile, { runJob, ms });
  const alive = (seeds, failure = '') => ({ isCaught: false, seeds, failure });
  const mutated = build(`mutant-${mutant.name}`, [patchOf(mutant)]);
  if ((await run(mutated, [])) !== null) return alive('DOES NOT LOAD');
  const all = Array.from({ length: seedsMax }, (_, i) => i + 1);
  if (knownSeed <= seedsMax) all.unshift(...all.splice(knownSeed - 1, 1));
  for (let at = 0; at < seedsMax; at += BATCH) {
    const failed = await run(mutated, all.slice(at, at + BATCH));
    if (failed === null) continue;
    const { seed, found } = failed;
    if (seed !== all[at] && (await run(mutated, [seed])) === null) {
      return alive(`seed ${seed} FAILS ONLY AFTER OTHER SEEDS`, found);
    }
    const control = await run(build('plain', []), [seed]);
    if (control !== null) return alive(`seed ${seed} FAILS WITHOUT THE MUTANT`, control.found);
    return { isCaught: true, seeds: String(seed), failure: found };
  }
  return alive(`ALIVE after ${seedsMax}`);
}
