// `npm run tool -- mail-sim`: bundles the mail simulator, and runs seeds, a scenario or the mutants.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'rolldown';
import '../../../scripts/embed-lua.mjs';

const HELP = `usage: npm run tool -- mail-sim [OPTION...]
  --seeds N        run N seeds (default 100; with --mutants, at most N for each)
  --from F         begin at seed F (default 1)
  --seed S         run this seed, and print its trace
  --scenario TEXT  run the scenarios whose names contain TEXT; "" runs all
  --ordinary       the seeds choose ordinary days, on which Helios must match a plain MTA
  --twice          run each seed twice, and compare the runs
  --mutants        plant each fault of mutants.ts, and look for a run that fails
  --mutant A,B     with --mutants, only these; otherwise run with the first`;

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

function fail(message) {
  console.error(`mail-sim: ${message}\n${HELP}`);
  process.exit(2);
}

function readOptions() {
  const text = { type: 'string' };
  const flag = { type: 'boolean', default: false };
  const options = {
    seeds: text,
    from: text,
    seed: text,
    scenario: text,
    mutant: text,
    ordinary: flag,
    twice: flag,
    mutants: flag,
    help: flag,
  };
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return fail(error.message);
  }
}

function wholeNumber(name, text) {
  if (!/^[1-9]\d{0,14}$/.test(text)) fail(`--${name} is "${text}"; expected a whole number from 1`);
  return Number(text);
}

function applyPatch(text, { name, from, to }) {
  const parts = text.split(from);
  if (parts.length !== 2) throw new Error(`${name}: its text must occur exactly once`);
  return parts.join(to);
}

/** Loads a module of this folder. Patches change only the bundle, never a source file. */
async function load(module, patches = []) {
  const directory = mkdtempSync(join(ROOT, 'node_modules/.helios-mail-sim-'));
  const file = join(directory, 'bundle.mjs');
  const plant = (id) => {
    const own = patches.filter((patch) => id === join(ROOT, 'src', patch.file));
    return own.length === 0 ? null : own.reduce(applyPatch, readFileSync(id, 'utf8'));
  };
  try {
    await build({
      input: join(ROOT, 'test/sim/mail', module),
      platform: 'node',
      external: /^[^./]/,
      plugins: [{ name: 'patches', load: plant }],
      logLevel: 'silent',
      output: { file, codeSplitting: false },
    });
    return await import(pathToFileURL(file).href);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

async function huntAll(mutants, job) {
  const alive = [];
  for (const mutant of mutants) {
    const catcher = await (await load('runner.ts', [mutant])).hunt(mutant, job);
    if (catcher === null) alive.push(mutant.name);
    console.log(`${mutant.name}: ${catcher ?? 'ALIVE'}`);
  }
  console.log(`${mutants.length} mutants, alive: ${alive.join(', ') || 'none'}`);
  return alive.length;
}

async function main() {
  const values = readOptions();
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const job = {
    from: values.seed ? wholeNumber('seed', values.seed) : wholeNumber('from', values.from ?? '1'),
    count: values.seed ? 1 : wholeNumber('seeds', values.seeds ?? '100'),
    showsTrace: values.seed !== undefined,
    twice: values.twice,
    isOrdinary: values.ordinary,
  };
  const { MUTANTS } = await load('mutants.ts');
  const chosen = values.mutant
    ?.split(',')
    .map((name) => MUTANTS.find((one) => one.name === name) ?? fail(`no mutant "${name}"`));
  if (values.mutants) return huntAll(chosen ?? MUTANTS, job);
  const patches = chosen?.slice(0, 1) ?? (await load('probes.ts')).PROBE_PATCHES;
  const runner = await load('runner.ts', patches);
  return values.scenario === undefined
    ? runner.runSeeds(job)
    : runner.runScenarios(values.scenario);
}

process.exitCode = (await main()) === 0 ? 0 : 1;
