// Runs each mutant against the test files that execute it. A first run without a mutant finds those
// files, and the tests that fail anyway, such as those that read the source.

import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Checkout } from './checkout.mjs';
import { plantSwitches } from './switches.mjs';

/** Files run in batches of about this duration, because Vitest takes a while to start. */
const BATCH_SECONDS = 10;

/** Prints a line for each mutant, and resolves with the survivors. */
export async function measure(mutants, { filters, budgetSeconds, jobs }) {
  const checkout = new Checkout();
  plantSwitches(checkout.root, mutants);
  checkout.build();
  const control = await runControl(checkout, filters);
  const waiting = [...mutants.entries()];
  const survivors = [];
  const work = async () => {
    while (waiting.length > 0) {
      const [number, mutant] = waiting.shift();
      const files = control.filesOf(number);
      const batches = batchesOf(mutant, files, control.seconds, budgetSeconds);
      const catcher = await findCatcher(checkout, number, batches, control.testPattern);
      const tried = batches.flatMap((batch) => batch.files).length;
      if (catcher === null) survivors.push(mutant);
      console.log(describe(mutant));
      console.log(
        catcher ? `  caught by ${catcher}` : `  SURVIVED ${tried} of ${files.length} files`,
      );
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return survivors;
}

async function runControl(checkout, filters) {
  const trace = join(checkout.root, 'trace');
  checkout.write('trace', '');
  const { seconds, failures } = await checkout.test(filters, { HELIOS_MUTANT_TRACE: trace });
  if (seconds.size === 0) throw new Error('no test ran; check the filters');
  for (const { file, name } of failures) {
    console.log(`ignored, because it fails without a mutant: ${file} ${name}`);
    if (name === '') seconds.delete(file);
  }
  const lines = new Set(readFileSync(trace, 'utf8').split('\n').filter(Boolean));
  const hits = [...lines].map((line) => JSON.parse(line));
  const names = failures.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  return {
    seconds,
    testPattern: `^(?!(?:${names.join('|')})$)`,
    filesOf: (wanted) =>
      hits
        .filter(([number]) => number === wanted)
        .map(([, path]) => relative(checkout.root, path))
        .filter((file) => seconds.has(file)),
  };
}

/** Quick files come first, and so do simulations and files with a path like the mutant's. */
function batchesOf(mutant, files, seconds, budgetSeconds) {
  const words = new Set(mutant.file.split(/\W/));
  const nearness = (file) =>
    file.split(/\W/).filter((word) => words.has(word)).length + (file.includes('/sim/') ? 3 : 0);
  const cost = (file) => (1 + seconds.get(file)) / 3 ** nearness(file);
  const batches = [];
  let total = 0;
  for (const file of files.toSorted((a, b) => cost(a) - cost(b))) {
    if (total > budgetSeconds) break;
    const duration = seconds.get(file);
    const fits =
      batches.length > 0 && batches.at(-1).seconds + duration < BATCH_SECONDS + total / 3;
    if (!fits) batches.push({ files: [], seconds: 0 });
    batches.at(-1).files.push(file);
    batches.at(-1).seconds += duration;
    total += duration;
  }
  return batches;
}

/** A busy machine can fail a test with real timers, so such a failure must happen twice. */
async function findCatcher(checkout, number, batches, testPattern) {
  for (const { files, seconds } of batches) {
    const firstFailure = async (selected) => {
      const args = [...selected, '--bail=1', '--maxWorkers=1', '-t', testPattern];
      const timeoutMs = (60 + 3 * seconds) * 1000;
      return (await checkout.test(args, { HELIOS_MUTANT: number }, timeoutMs)).failures[0];
    };
    const failure = await firstFailure(files);
    if (failure === undefined) continue;
    const { file, name } = failure;
    const isDeterministic = /^test\/(?:unit|sim)\//.test(file);
    if (isDeterministic || (await firstFailure(files.includes(file) ? [file] : files))) {
      return `${file} ${name}`;
    }
  }
  return null;
}

function describe({ file, line, from, to }) {
  const short = (code) => code.replace(/\s+/g, ' ').slice(0, 140);
  return `${file}:${line}: ${short(from)}  =>  ${short(to) || 'deleted'}`;
}
