// A mutant counts as caught only if a seed fails with it and passes without it.

import { expect, it } from 'vitest';
import { type HuntOptions, hunt } from './hunt.mjs';

const MUTANT = { name: 'm', file: 'a.ts', from: 'a', to: 'b', profile: 'calm' };

/** `position` is the number of seeds that the same process ran before. */
type Fails = (run: { isMutant: boolean; seed: number; position: number }) => boolean;

function optionsOf(fails: Fails): HuntOptions {
  return {
    build: (name) => name,
    ms: 1,
    seedsMax: 5,
    async runJob(directory, { seeds }, onSeed) {
      for (const [position, seed] of seeds.entries()) {
        const hasFailed = fails({ isMutant: directory !== 'plain', seed, position });
        onSeed({ failure: hasFailed ? 'lost a write' : '' });
        if (hasFailed) break;
      }
      return 0;
    },
  };
}

it.each<[string, boolean, Fails]>([
  ['a seed fails only with the mutant', true, ({ isMutant, seed }) => isMutant && seed === 3],
  ['no seed fails', false, () => false],
  ['the seed also fails without the mutant', false, ({ seed }) => seed === 3],
  ['earlier seeds of the process cause the failure', false, ({ position }) => position === 2],
])('when %s, the mutant counts as caught: %s', async (_, isCaught, fails) => {
  expect(await hunt(MUTANT, optionsOf(fails))).toMatchObject({ isCaught });
});

it('a mutant that does not load is not caught', async () => {
  const options = optionsOf(() => false);
  const runJob: HuntOptions['runJob'] = async (directory, ...rest) =>
    directory === 'plain' ? options.runJob(directory, ...rest) : 1;
  expect(await hunt(MUTANT, { ...options, runJob })).toMatchObject({ isCaught: false });
});

it('a control run that exits without a result has not passed', async () => {
  const options = optionsOf(() => true);
  const runJob: HuntOptions['runJob'] = async (directory, ...rest) =>
    directory === 'plain' ? 0 : options.runJob(directory, ...rest);
  expect(await hunt(MUTANT, { ...options, runJob })).toMatchObject({ isCaught: false });
});
