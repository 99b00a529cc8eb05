// Bundles each program. bin/built.mjs loads the bundles with V8's code cache, which cuts the CPU time
// of a start to a third. They go to dist/platform/, because modules locate the package from there.

import { existsSync, readFileSync } from 'node:fs';
import { buildBundles } from './bundler.mjs';

const output = {
  dir: 'dist/platform',
  format: 'cjs',
  sourcemap: true,
  sourcemapExcludeSources: true,
};

/** Chains the source maps of tsc, so that those of the bundles point into src/. */
const compilerMaps = {
  name: 'compiler maps',
  load(path) {
    if (!existsSync(`${path}.map`)) return null;
    return { code: readFileSync(path, 'utf8'), map: readFileSync(`${path}.map`, 'utf8') };
  },
};

/** The binary of `level` stays in the package classic-level, which finds the one for this machine. */
const nativeModule = {
  name: 'native module',
  resolveId: (source, importer = '') =>
    source === './binding' && importer.includes('classic-level')
      ? { id: 'classic-level/binding.js', external: true }
      : null,
};

await buildBundles('programs', [
  {
    input: {
      atlasd: 'dist/programs/atlasd/program.js',
      smtp: 'dist/mail/node/main.js',
      proxy: 'dist/mail/proxy/main.js',
      policy: 'dist/mail/policy/main.js',
      cli: 'dist/programs/cli.js',
    },
    platform: 'node',
    // These packages read their own files at run time, and load only if gRPC is on.
    external: [/^@grpc\//],
    plugins: [nativeModule, compilerMaps],
    output: {
      ...output,
      entryFileNames: 'program-[name].cjs',
      chunkFileNames: 'program-[name].cjs',
    },
  },
  // The agent that `helios-cli deploy` sends to each host (src/deploy/hosts/host-link.ts).
  {
    input: { 'deploy-agent': 'dist/deploy/agent/main.js' },
    platform: 'node',
    output: { dir: output.dir, format: 'cjs', entryFileNames: '[name].cjs' },
  },
  // The thread that verifies password hashes (src/mail/platform/crypt-thread.ts).
  {
    input: 'dist/mail/platform/crypt-worker.js',
    plugins: [compilerMaps],
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
  // The thread that encrypts and decrypts backups (src/store/platform/age/age-thread.ts).
  {
    input: 'dist/store/platform/age/age-worker.js',
    plugins: [compilerMaps],
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
  // The thread that reports slow log entries (src/store/platform/watchdog/entry-watchdog.ts).
  {
    input: 'dist/store/platform/watchdog/watchdog-worker.js',
    plugins: [compilerMaps],
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
  // The second thread of each member (src/store/platform/members/liveness.ts).
  {
    input: 'dist/store/platform/members/liveness-worker.js',
    plugins: [compilerMaps],
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
]);
