// Loads the built programs from dist/ for the launchers in this folder.

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { constants, Script } from 'node:vm';
import { dropPrivileges } from './container.mjs';

/** Where scripts/bundle.mjs puts the programs. */
const PROGRAMS = fileURLToPath(new URL('../dist/platform/', import.meta.url));

/**
 * V8 accepts a code cache of its own version from any architecture and any build of Node, and then
 * runs the wrong code. The name of a cache therefore identifies the build that wrote it.
 */
const NODE_BUILD = [process.arch, process.version, statSync(process.execPath).size]
  .join('_')
  .replace(/\W/g, '_');

// This must follow NODE_BUILD: the new user may have no access to the directory that holds Node.
dropPrivileges();

// V8 rejects a code cache built with different flags, so reset the flags that only affect start-up.
setFlagsFromString('--no-expose-gc');
for (const size of ['max-old-space', 'initial-old-space', 'max-semi-space']) {
  setFlagsFromString(`--${size}-size=0`);
}
// This flag must stay set at run time; see node-with-heap.
setFlagsFromString('--no-memory-reducer-for-small-heaps');

// A command passes through many small functions. More inlining makes reads about 10% faster.
setFlagsFromString('--max-inlined-bytecode-size=1000');
setFlagsFromString('--max-inlined-bytecode-size-cumulative=3000');

/** The modules loaded by `load`, by name. */
const loaded = new Map();

/** Imports a module from dist/. Exits with an explanation if Helios is not built. */
export function built(path) {
  refuseWindows();
  requireNode();
  requireBuild();
  return import(new URL(`../dist/${path}`, import.meta.url));
}

/** Loads a bundled program and returns its exports. */
export function program(name) {
  if (name !== 'cli') refuseWindows();
  requireNode();
  requireBuild();
  const file = `program-${name}.cjs`;
  // Node applies source maps only to modules that its own loader has loaded.
  return process.sourceMapsEnabled ? createRequire(PROGRAMS)(`./${file}`) : load(file);
}

/** Writes V8's code cache for faster start-up. This is the last step of the build. */
export function storeCode() {
  for (const name of readdirSync(PROGRAMS)) if (/^program-.*\.cjs$/.test(name)) load(name);
  for (const [name, { script }] of loaded) writeFileSync(codeOf(name), script.createCachedData());
}

function codeOf(name) {
  return join(PROGRAMS, `${name}.${NODE_BUILD}`);
}

function refuseWindows() {
  if (process.platform !== 'win32') return;
  process.stderr.write('helios: Windows is not supported. Run Helios in WSL 2 or in a container\n');
  process.exit(1);
}

/** npm only warns about `engines`, and an older Node would fail later, at its first missing API. */
function requireNode() {
  const manifest = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  const oldest = Number(JSON.parse(manifest).engines.node.replace('>=', ''));
  const { node } = process.versions;
  if (Number.parseInt(node, 10) >= oldest) return;
  process.stderr.write(
    `helios: needs Node ${oldest} or newer, but ${process.execPath} is ${node}\n`,
  );
  process.exit(1);
}

function requireBuild() {
  if (existsSync(PROGRAMS)) return;
  process.stderr.write('helios: not built. Run "npm ci" without --omit=dev\n');
  process.exit(1);
}

/**
 * Like `require`, but uses the code cache. Node's own compile cache omits the functions that a
 * warm-up has compiled, so a start takes about a fifth more CPU time with it.
 */
function load(name) {
  const known = loaded.get(name);
  if (known !== undefined) return known.exports;
  const path = join(PROGRAMS, name);
  const source = readFileSync(path, 'utf8');
  // Pass these two as parameters: as globals they are getters, which V8 calls on every use.
  const head = '(Buffer, performance) => function (exports, require, module, __filename)';
  const script = new Script(`(${head} {${source}\n})`, {
    filename: path,
    cachedData: existsSync(codeOf(name)) ? readFileSync(codeOf(name)) : undefined,
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  });
  const module = { exports: {}, script };
  loaded.set(name, module);
  const require = createRequire(path);
  const requireHere = (other) => (other.startsWith('./') ? load(other.slice(2)) : require(other));
  script.runInThisContext()(Buffer, performance)(module.exports, requireHere, module, path);
  return module.exports;
}
