// Plants many mutants in one build. HELIOS_MUTANT turns one of them on. With HELIOS_MUTANT_TRACE,
// each process notes in that file which test file has reached which mutant.

import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** Takes its functions at import, because the simulators trap them later. */
const SWITCH_MODULE = `
const { HELIOS_MUTANT, HELIOS_MUTANT_TRACE } = process.env;
const { openSync, writeSync } = process.getBuiltinModule('fs');
const trace = HELIOS_MUTANT_TRACE && openSync(HELIOS_MUTANT_TRACE, 'a');
const selected = Number(HELIOS_MUTANT);
const lastTest = [];

export function isMutated(number) {
  if (trace && lastTest[number] !== process.env.HELIOS_MUTANT_TEST) {
    lastTest[number] = process.env.HELIOS_MUTANT_TEST;
    writeSync(trace, JSON.stringify([number, lastTest[number]]) + '\\n');
  }
  return number === selected;
}
`;

export function withSwitch(source, { start, end, from, to }, number) {
  const code =
    to === ''
      ? `{ if (!isMutated(${number})) { ${from} } }`
      : `(isMutated(${number}) ? (${to}) : (${from}))`;
  return source.slice(0, start) + code + source.slice(end);
}

export function plantSwitches(root, mutants) {
  writeFileSync(join(root, 'src/base/mutant-switch.ts'), SWITCH_MODULE);
  for (const file of new Set(mutants.map((mutant) => mutant.file))) {
    const lastFirst = mutants
      .filter((each) => each.file === file)
      .sort((a, b) => b.start - a.start);
    let source = readFileSync(join(root, file), 'utf8');
    for (const mutant of lastFirst) source = withSwitch(source, mutant, mutants.indexOf(mutant));
    const module = `./${relative(dirname(file), 'src/base/mutant-switch.js')}`;
    writeFileSync(join(root, file), `import { isMutated } from '${module}'; ${source}`);
  }
}
