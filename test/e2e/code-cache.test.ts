// The programs start from V8's code cache, even with the flags of bin/node-with-heap. Heap sizes in
// NODE_OPTIONS take precedence over those flags.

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

it('V8 accepts the code cache', async () => {
  const heap = ['max-old', 'initial-old', 'max-semi'].map((space) => `--${space}-space-size=90`);
  const flags = ['--expose-gc', ...heap, '--input-type=module'];
  const { output } = await run(process.execPath, [...flags, '-e', PROGRAM]);
  expect(output).toMatch(/^(?:false\n)+function\n$/);
});

it('another release of Node, which may have the same V8, does not get the code cache', async () => {
  const pretend = "Object.defineProperty(process, 'version', { value: 'v26.0.0-other' });";
  const { output } = await run(process.execPath, ['--input-type=module', '-e', pretend + PROGRAM]);
  expect(output).toMatch(/^(?:undefined\n)+function\n$/);
});

it('a program names the Node version that it needs', async () => {
  const old =
    "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'24.9.0'})";
  const { code, output } = await run(process.execPath, ['--import', old, 'bin/helios-atlasd']);
  expect(output).toBe(`helios: needs Node 26 or newer, but ${process.execPath} is 24.9.0\n`);
  expect(code).toBe(1);
});

const SPELLINGS = ['--max-old-space-size', '--max_old_space_size'];

it.each(SPELLINGS)(
  "%s in NODE_OPTIONS overrides the launcher's heap size and keeps its other flags",
  async (flag) => {
    const command = [`NODE_OPTIONS=${flag}=90`, 'bin/node-with-heap'];
    const { output } = await run('env', [...command, '-p', 'process.execArgv.join(" ")']);
    expect(output).not.toContain('--max-old-space-size');
    expect(output).toContain('--max-semi-space-size=16');
  },
);
