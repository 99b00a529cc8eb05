// `npm run tool -- mutants`: measures how many planted faults `npm test` catches.

import { readFileSync, writeFileSync } from 'node:fs';
import { InvalidArgumentError, program } from 'commander';
import { build } from '../../sim/build.mjs';
import { PLACES } from '../../sim/probes.mjs';
import { draw, relocate } from './draw.mjs';
import { checkGuarantees } from './guarantees.mjs';
import { measure } from './measure.mjs';
import { withSwitch } from './switches.mjs';

function wholeNumber(text) {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Expected a whole number from 1.');
  return Number(text);
}

function simulatorModule(path) {
  return import(`${build('plain', [])}/test/sim/${path}.js`);
}

/** The simulators find their probes by text, which a switch must leave intact. */
async function drawBesideProbes(folders, { count, seed }) {
  const { PROBE_PATCHES } = await simulatorModule('mail/probes');
  return draw(folders, count, seed, (mutant) => {
    const source = withSwitch(readFileSync(mutant.file, 'utf8'), mutant, 0);
    return [...PLACES, ...PROBE_PATCHES]
      .filter(({ file }) => `src/${file}` === mutant.file)
      .every(({ at, from }) => source.split(at ?? from).length === 2);
  });
}

async function main(folders, options) {
  if (options.guarantees) {
    const lists = await Promise.all(['mutants', 'mail/mutants'].map(simulatorModule));
    return checkGuarantees(lists.flatMap(({ MUTANTS }) => MUTANTS));
  }
  if (folders.length === 0 && !options.again) program.help({ error: true });
  const mutants = options.again
    ? JSON.parse(readFileSync(options.again, 'utf8')).map(relocate).filter(Boolean)
    : await drawBesideProbes(folders, options);
  const { tests: filters, budget: budgetSeconds, jobs } = options;
  const survivors = await measure(mutants, { filters, budgetSeconds, jobs });
  if (options.save) writeFileSync(options.save, JSON.stringify(survivors, null, 2));
  console.log(`${mutants.length} mutants, ${survivors.length} survived`);
  return survivors;
}

program
  .name('npm run tool -- mutants')
  .argument('[folders...]', 'folders such as src/store/storage; each gets an equal share')
  .option('--count <n>', 'the number of mutants', wholeNumber, 20)
  .option('--seed <n>', 'selects the mutants', wholeNumber, 1)
  .option('--tests <filters...>', 'uses only these test files', [])
  .option('--budget <seconds>', 'test time after which a mutant has survived', wholeNumber, 300)
  .option('--jobs <n>', 'mutants at a time', wholeNumber, 2)
  .option('--save <file>', 'writes the survivors to this file')
  .option('--again <file>', 'tries the saved survivors instead of new mutants')
  .option('--guarantees', 'tries the mutants in docs/internals/testing.md')
  .parse();

// Exit handlers stop the running tests and remove the copy.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
const survivors = await main(program.args, program.opts());
process.exitCode = survivors.length > 0 ? 1 : 0;
