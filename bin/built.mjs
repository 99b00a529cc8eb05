// What the programs in this folder load from dist/.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { constants, Script } from 'node:vm';
import { dropPrivileges } from './container.mjs';

dropPrivileges();

/** Where scripts/bundle.mjs puts the programs. */
const PROGRAMS = fileURLToPath(new URL('../dist/platform/', import.meta.url));

// V8 refuses code that it compiled with other flags. These have had their effect.
setFlagsFromString('--no-expose-gc');
for (const size of ['max-old-space', 'initial-old-space', 'max-semi-space']) {
  setFlagsFromString(`--${size}-size=0`);
}
// This one is still needed; see node-with-heap.
setFlagsFromString('--no-memory-reducer-for-small-heaps');

// The way of a command leads through many small functions. With more of them in one piece of
// machine code a read takes a tenth less time.
setFlagsFromString('--max-inlined-bytecode-size=1000');
setFlagsFromString('--max-inlined-bytecode-size-cumulative=3000');

/** The modules loaded by `load`, by name. */
const loaded = new Map();

/** A module of the build. Without one the process ends with the reason. */
export function built(path) {
  requireBuild();
  return import(new URL(`../dist/${path}`, import.meta.url));
}

/** What one of the programs exports. */
export function program(name) {
  requireBuild();
  const file = `program-${name}.cjs`;
  // Node applies source maps only to modules that its own loader has loaded.
  return process.sourceMapsEnabled ? createRequire(PROGRAMS)(`./${file}`) : load(file);
}

/** The last step of the build: stores what V8 compiles, so that starts need not compile it again. */
export function storeCode() {
  for (const name of readdirSync(PROGRAMS)) if (/^program-.*\.cjs$/.test(name)) load(name);
  for (const [name, { script }] of loaded) writeFileSync(codeOf(name), script.createCachedData());
}

/** V8 refuses code of another version of V8, but not code for another kind of processor. */
function codeOf(name) {
  return join(PROGRAMS, `${name}.${process.arch}`);
}

function requireBuild() {
  if (existsSync(PROGRAMS)) return;
  process.stderr.write(
    'helios: not built. "npm ci" builds, unless it leaves out the compiler (--omit=dev)\n',
  );
  process.exit(1);
}

/** Like `require`, with the stored code. */
function load(name) {
  const known = loaded.get(name);
  if (known !== undefined) return known.exports;
  const path = join(PROGRAMS, name);
  const source = readFileSync(path, 'utf8');
  // As globals these two are getters, which V8 calls at each use.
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
