// The programs start with the code that V8 has stored for them, also under the flags of
// bin/node-with-heap.

import { expect, it } from 'vitest';
import { run } from '../harness/programs.js';

const PROGRAM = `
import { syncBuiltinESMExports } from 'node:module';
import vm from 'node:vm';
vm.Script = class extends vm.Script {
  constructor(...args) {
    super(...args);
    console.log(this.cachedDataRejected);
  }
};
syncBuiltinESMExports();
const { program } = await import('./bin/built.mjs');
console.log(typeof program('atlasd').main);`;

it('the stored code is used', async () => {
  const heap = ['max-old', 'initial-old', 'max-semi'].map((space) => `--${space}-space-size=90`);
  const flags = ['--expose-gc', ...heap, '--input-type=module'];
  const { output } = await run(process.execPath, [...flags, '-e', PROGRAM]);
  expect(output).toMatch(/^(?:false\n)+function\n$/);
});

it('a size of the heap in NODE_OPTIONS replaces only its own flag', async () => {
  const command = ['NODE_OPTIONS=--max-old-space-size=90', 'bin/node-with-heap'];
  const { output } = await run('env', [...command, '-p', 'process.execArgv.join(" ")']);
  expect(output).not.toContain('--max-old-space-size');
  expect(output).toContain('--max-semi-space-size=16');
});
