// Bundles the package's exports as CommonJS into dist/library/. Node loads these files for both
// `import` and `require`, so a process has one copy of each class and symbol. Bundlers use the ES
// modules for both, through the `module` condition.
//
// esbuild drops that condition if it is given others, and cannot put our CommonJS into an ESM
// bundle. It then resolves an export as Vitest does, to NAME.mjs. That file leaves the choice to
// whoever loads it: `#library/NAME` is the CommonJS build under conditions that only Node sets.
//
// A file tracer such as @vercel/nft has the same conditions as esbuild, but must find the files
// that Node will load. NAME.traced.mjs names the CommonJS build in a function that nothing calls.

import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, posix, relative } from 'node:path';
import { buildBundles } from './bundler.mjs';

/** Modules locate the package two levels above themselves. */
const DIRECTORY = 'dist/library';
const TYPES = join(DIRECTORY, 'types');

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const libraries = Object.values(manifest.exports);

/** These dependencies are only ES modules, which Jest cannot `require`, so they are bundled. */
const ES_MODULES = ['@exodus/bytes', 'p-limit'];
const external = Object.keys(manifest.dependencies)
  .filter((name) => !ES_MODULES.includes(name))
  .map((name) => new RegExp(`^${name}(/|$)`));

/** Copies the declarations of a compiled module, and of all modules that they import. */
function copyDeclarations(module) {
  const source = module.replace(/\.js$/, '.d.ts');
  const target = join(TYPES, relative('dist', source));
  if (existsSync(target)) return;
  cpSync(source, target);
  for (const [, path] of readFileSync(source, 'utf8').matchAll(/['"](\.\.?\/[\w./-]+\.js)['"]/g)) {
    copyDeclarations(join(dirname(source), path));
  }
}

rmSync(DIRECTORY, { recursive: true, force: true });
await buildBundles('libraries', [
  {
    input: Object.fromEntries(
      libraries.map((each) => [basename(each.default, '.cjs'), each.module]),
    ),
    platform: 'node',
    external,
    output: {
      dir: DIRECTORY,
      format: 'cjs',
      entryFileNames: '[name].cjs',
      chunkFileNames: 'chunk-[name].cjs',
      strict: true,
      keepNames: true,
      // Jest's default loader has no import().
      dynamicImportInCjs: false,
    },
  },
]);
for (const { module, default: commonJs } of libraries) {
  const name = basename(commonJs, '.cjs');
  const chosen = `'#library/${name}'`;
  writeFileSync(
    join(DIRECTORY, `${name}.mjs`),
    `import * as all from ${chosen};\nexport * from ${chosen};\nexport default all;\n` +
      `import './${name}.traced.mjs';\n`,
  );
  writeFileSync(
    join(DIRECTORY, `${name}.traced.mjs`),
    `export const neverCalled = () => import('./${name}.cjs');\n`,
  );
  writeFileSync(
    join(DIRECTORY, `${name}.modules.mjs`),
    `export * from '${posix.relative(DIRECTORY, module)}';\n`,
  );
  copyDeclarations(module);
}
// TypeScript takes the format of a declaration file from the nearest package.json.
writeFileSync(join(TYPES, 'package.json'), '{ "type": "commonjs" }\n');
