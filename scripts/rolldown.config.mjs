// Each program as one file, and what they share. bin/built.mjs loads them, with the code that V8 has
// made of them: a start then takes a third of the processor time. They are in dist/platform/, since
// modules find the files of the package from there.

const output = { dir: 'dist/platform', format: 'cjs' };

/** The binary of `level` stays in the package classic-level, which finds the one for this machine. */
const nativeModule = {
  name: 'native module',
  resolveId: (source, importer = '') =>
    source === './binding' && importer.includes('classic-level')
      ? { id: 'classic-level/binding.js', external: true }
      : null,
};

export default [
  {
    input: {
      atlasd: 'dist/store/atlasd.js',
      smtp: 'dist/mail/node/main.js',
      proxy: 'dist/mail/proxy/main.js',
      policy: 'dist/mail/policy/main.js',
      cli: 'dist/cli/admin/program.js',
    },
    platform: 'node',
    plugins: [nativeModule],
    output: {
      ...output,
      entryFileNames: 'program-[name].cjs',
      chunkFileNames: 'program-[name].cjs',
    },
  },
  // The thread that verifies password hashes (src/platform/crypt-thread.ts).
  {
    input: 'dist/platform/crypt-worker.js',
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
  // The second thread of each member (src/platform/liveness.ts).
  {
    input: 'dist/platform/liveness-worker.js',
    platform: 'node',
    output: { ...output, entryFileNames: '[name].cjs' },
  },
];
