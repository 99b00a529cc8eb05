// A Vite plugin that gives tests the compiled modules of dist/ in place of src/, for Node to load.
// Vitest's own loader transforms each module, and calls a getter on every use of an import.

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Plugin } from 'vitest/config';
import { REPOSITORY } from './repository.js';

const SOURCE = join(REPOSITORY, 'src/');
const COMPILED = join(REPOSITORY, 'dist/');

/** For `server.deps.external`. It also matches the builds of released versions. */
export const COMPILED_MODULES = /\/dist\/.*\.js$/;

export const compiledSource: Plugin = {
  name: 'compiled source',
  enforce: 'pre',
  resolveId(name, importer) {
    if (importer === undefined || !name.startsWith('.') || !name.endsWith('.js')) return null;
    const path = resolve(dirname(importer), name);
    // dist/ keeps the output of deleted files, and has the dashboard only as a bundle.
    if (!path.startsWith(SOURCE) || !existsSync(path.replace(/js$/, 'ts'))) return null;
    const file = path.slice(SOURCE.length);
    return file.includes('dashboard/') ? null : COMPILED + file;
  },
};
