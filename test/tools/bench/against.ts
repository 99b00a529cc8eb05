// `npm run bench -- --against VERSION`: runs a benchmark on this build and on another one, each in
// its own process, and pairs their figures.

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { REPOSITORY } from '../../harness/repository.js';
import { type Figure, medianPair } from './figure.js';

export type Measurement = Pick<Figure, 'what' | 'unit' | 'ours'>;

/** Runs one round of `selection` (the value of --only) on a built checkout. */
export async function measureBuild(selection: string, checkout: string): Promise<Measurement[]> {
  const child = fork(new URL('main.js', import.meta.url), ['--only', selection, '--rounds', '1'], {
    env: { ...process.env, HELIOS_TEST_BUILD: checkout },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    // JSON would turn NaN and Infinity into null.
    serialization: 'advanced',
  });
  const measurements: Measurement[] = [];
  child.on('message', (message) => measurements.push(message as Measurement));
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`${selection} failed with the build in ${checkout}`);
  return measurements;
}

/** The builds take turns going first, so that a drift in the machine's speed favors neither. */
export async function compareBuilds(
  other: string,
  rounds: number,
  measure: (checkout: string) => Promise<Measurement[]>,
): Promise<Figure[]> {
  const ours: Measurement[][] = [];
  const theirs: Measurement[][] = [];
  for (let round = 0; round < rounds; round++) {
    if (round % 2 === 1) theirs.push(await measure(other));
    ours.push(await measure(REPOSITORY));
    if (round % 2 === 0) theirs.push(await measure(other));
  }
  // Labels repeat and may contain measured values, so rows are paired by position.
  const layouts = [...ours, ...theirs].map((run) => run.map(({ unit }) => unit).join());
  if (new Set(layouts).size > 1) throw new Error('the builds reported different rows');
  return ours[0]!.map(({ what, unit }, row) => {
    const valuesOf = (runs: Measurement[][]): number[] => runs.map((run) => run[row]!.ours);
    return { what, unit, ...medianPair(valuesOf(ours), valuesOf(theirs)) };
  });
}
