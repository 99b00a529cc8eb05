// Compiles the simulator: src/ and test/sim/ go through tsc into node_modules/.cache/helios-sim/,
// one directory for each mutant and one for the unchanged sources. Types are not checked here; `npm
// run check` does that. Patches are applied to a copy of the sources, never to the repository
// itself.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../..');
/** The simulator's source folders. */
const FOLDERS = ['src', 'test/sim', 'test/harness'];
const CACHE = join(ROOT, 'node_modules/.cache/helios-sim');
/** Builds kept in the cache; older ones are deleted. */
const KEPT_MAX = 160;

/** Replaces a text in one file. `from` must occur there exactly once. */
/** @typedef {{ file: string, from: string, to: string }} Patch */

/**
 * Compiles the sources with these patches, unless the result is cached. Returns its directory.
 * @param {string} name
 * @param {readonly Patch[]} patches
 */
export function build(name, patches) {
  const target = join(CACHE, `${name}-${fingerprint(patches)}`);
  if (existsSync(target)) {
    // Keeps removeOld away from the unpatched build, which every mutant uses.
    utimesSync(target, new Date(), new Date());
    return target;
  }
  mkdirSync(CACHE, { recursive: true });
  const work = mkdtempSync(join(CACHE, 'making-'));
  try {
    // A mutant changes one file, so the rest is linked from the unpatched build.
    const isMutant = patches.length === 1;
    for (const path of isMutant ? [patches[0].file] : FOLDERS) {
      cpSync(join(ROOT, path), join(work, path), { recursive: true });
    }
    for (const patch of patches) apply(work, patch);
    for (const file of ['tsconfig.json', 'package.json']) {
      cpSync(join(ROOT, file), join(work, file));
    }
    symlinkSync(join(ROOT, 'node_modules'), join(work, 'node_modules'));
    compile(work);
    if (isMutant) linkMissing(build('plain', []), join(work, 'out'));
    // A concurrent run may have finished the same build.
    if (!existsSync(target)) renameSync(join(work, 'out'), target);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  removeOld();
  return target;
}

/** @param {string} from @param {string} to */
function linkMissing(from, to) {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const target = join(to, entry.name);
    if (entry.isDirectory()) linkMissing(join(from, entry.name), target);
    else if (!existsSync(target)) linkSync(join(from, entry.name), target);
  }
}

/** @param {string} work @param {Patch} patch */
function apply(work, { file, from, to }) {
  const path = join(work, file);
  const text = readFileSync(path, 'utf8');
  const parts = text.split(from);
  if (parts.length !== 2) {
    throw new Error(`${file}: the text to replace occurs ${parts.length - 1} times, expected once`);
  }
  writeFileSync(path, parts.join(to));
}

/** @param {string} work */
function compile(work) {
  const config = {
    extends: './tsconfig.json',
    compilerOptions: {
      noEmit: false,
      noCheck: true,
      // The incremental state of another build does not apply to this directory.
      incremental: false,
      tsBuildInfoFile: null,
      rootDir: '.',
      outDir: 'out',
      inlineSourceMap: true,
      sourceRoot: ROOT,
    },
    include: [...FOLDERS],
    exclude: ['**/*.test.ts'],
  };
  writeFileSync(join(work, 'tsconfig.sim.json'), JSON.stringify(config));
  const tsc = join(ROOT, 'node_modules/.bin/tsc');
  const { status, stdout, stderr } = spawnSync(tsc, ['-p', 'tsconfig.sim.json'], {
    cwd: work,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`tsc failed:\n${stdout}${stderr}`);
  cpSync(join(work, 'package.json'), join(work, 'out/package.json'));
}

/** @param {readonly Patch[]} patches */
function fingerprint(patches) {
  const hash = createHash('sha256').update(JSON.stringify(patches));
  for (const folder of FOLDERS) {
    const names = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).sort();
    for (const name of names) {
      if (!/\.(?:ts|mjs)$/.test(name)) continue;
      hash.update(name).update(readFileSync(join(ROOT, folder, name)));
    }
  }
  return hash.digest('hex').slice(0, 16);
}

function removeOld() {
  const builds = readdirSync(CACHE, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !entry.name.startsWith('making-'))
    .map(({ name }) => ({ path: join(CACHE, name), at: statSync(join(CACHE, name)).mtimeMs }))
    .sort((a, b) => b.at - a.at);
  for (const { path } of builds.slice(KEPT_MAX)) rmSync(path, { recursive: true, force: true });
}
