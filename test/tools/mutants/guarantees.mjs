// Checks the manual's table of guarantees: in `npm test`, each row's test must catch its mutant.

import { readFileSync } from 'node:fs';
import { Checkout } from './checkout.mjs';

const ROW = /^\| .* \| `(test\/\S+)` \| (\S+) \|$/gm;

/** The table also names these mutants, which are in no simulator's list. */
const OWN_MUTANTS = [
  {
    name: 'no-segment-sync',
    file: 'store/storage/segment-sync.ts',
    from: 'this.#segment.file.sync(',
    to: 'void Promise.resolve(null).then(',
  },
  {
    name: 'vote-not-synced',
    file: 'store/storage/stable-seal.ts',
    from: 'await syncFile(file);',
    to: '',
  },
  {
    name: 'job-acked-at-start',
    file: 'client/jobs/attempt.ts',
    from: 'const handled = this.#runHandler(handler);',
    to: 'await this.#queue.ack(this.#job); const handled = this.#runHandler(handler);',
  },
];

/** Prints a line for each mutant, and resolves with the names of the survivors. */
export async function checkGuarantees(simulatorMutants) {
  const knownMutants = [...simulatorMutants, ...OWN_MUTANTS];
  const checkout = new Checkout();
  const rows = [...readFileSync('docs/internals/testing.md', 'utf8').matchAll(ROW)];
  const [failure] = (await checkout.test(rows.map(([, test]) => test))).failures;
  if (failure !== undefined) throw new Error(`${failure.file} fails without a mutant`);
  const survivors = [];
  for (const [, test, name] of rows) {
    const mutant = knownMutants.find((known) => known.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    const file = `src/${mutant.file}`;
    const source = readFileSync(file, 'utf8');
    checkout.write(file, source.split(mutant.from).join(mutant.to));
    // The tests that look for the mutant's text would fail too.
    const { failures } = await checkout.test([test, '--bail=1', '-t', '^(?!.*exactly one)']);
    checkout.write(file, source);
    if (failures.length === 0) survivors.push(name);
    console.log(`${name}: ${failures[0] ? `caught by ${test} ${failures[0].name}` : 'SURVIVED'}`);
  }
  return survivors;
}
