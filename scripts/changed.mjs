// `npm run changed [-- COMMIT]` checks the files that differ from COMMIT, by default from HEAD: it
// lints them, checks the source's types incrementally, and runs their unit tests.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import './embed-lua.mjs';

function git(...args) {
  return execFileSync('git', args, { encoding: 'utf8' }).split('\0').filter(Boolean);
}

/** The changed unit tests, and those that import a changed file directly. */
function unitTestsOf(changed) {
  // Lua scripts reach the tests through the module that embeds them.
  const modules = new Set(changed.map((file) => file.replace(/[^/]+\.lua$/, 'texts.ts')));
  return readdirSync('test/unit', { recursive: true })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => join('test/unit', name))
    .filter((test) => modules.has(test) || importsOf(test).some((file) => modules.has(file)));
}

function importsOf(file) {
  const names = readFileSync(file, 'utf8').matchAll(/from '(\.[^']+)\.js'/g);
  return Array.from(names, ([, name]) => join(dirname(file), `${name}.ts`));
}

async function succeeds([program, ...args]) {
  const [status] = await once(spawn(program, args, { stdio: 'inherit' }), 'exit');
  return status === 0;
}

const [base = 'HEAD'] = process.argv.slice(2);
const changed = [
  ...git('diff', '-z', '--name-only', base, '--'),
  ...git('ls-files', '-z', '--others', '--exclude-standard'),
];
const existing = changed.filter((file) => existsSync(file));
const tests = unitTestsOf(changed);
const touches = (folder) => changed.some((file) => file.startsWith(folder));

const commands = [];
if (existing.length > 0) {
  const flags = ['--error-on-warnings', '--no-errors-on-unmatched', '--files-ignore-unknown=true'];
  commands.push(['biome', 'check', ...flags, ...existing]);
}
if (touches('src/')) {
  const cache = 'node_modules/.cache/source.tsbuildinfo';
  commands.push(['tsc', '-p', 'tsconfig.build.json', '--noEmit', '--tsBuildInfoFile', cache]);
}
if (changed.some((file) => /^src\/(?:\w+\/)?dashboard\//.test(file)))
  commands.push(['tsc', '-p', 'src/dashboard', '--noEmit']);
if (tests.length > 0)
  commands.push([
    'env',
    'HELIOS_TEST_TIER=standard',
    'vitest',
    'run',
    '--passWithNoTests',
    ...tests,
  ]);

console.log(`${changed.length} changed files, ${tests.length} files of unit tests`);
const outcomes = await Promise.all(commands.map(succeeds));
process.exitCode = outcomes.every(Boolean) ? 0 : 1;
