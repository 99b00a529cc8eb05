// Tests the simulator with mutants: builds each one and runs seeds until one fails. The result is
// the number of seeds needed.

import { build } from './build.mjs';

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
  if (found === '' && code !== 0) found = `the process ended with code ${code}`;
  return found === '' ? null : { seed: seeds[passed], found };
}

/**
 * Resolves with the first seed that fails with the mutant, or with null. `anyway` is the failure
 * of that seed without the mutant: if there is one, the seed proves nothing.
 * `runJob(directory, job, onSeed)` runs a job in a process and resolves with its exit code.
 */
export async function hunt(mutant, { runJob, ms, seedsMax }) {
  const { name, profile } = mutant;
  const directory = build(`mutant-${name}`, [patchOf(mutant)]);
  const all = Array.from({ length: seedsMax }, (_, i) => i + 1);
  for (let at = 0; at < seedsMax; at += BATCH) {
    const caught = await firstFailure(directory, all.slice(at, at + BATCH), profile, {
      runJob,
      ms,
    });
    if (caught === null) continue;
    const without = await firstFailure(build('plain', []), [caught.seed], profile, { runJob, ms });
    return { ...caught, anyway: without?.found };
  }
  return null;
}
