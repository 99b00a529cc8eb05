// The directory of a test run is removed however the run finishes.

import { readdirSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { run } from './programs.js';
import { temporaryDirectory } from './temporary-directory.js';
import { eventually } from './waiting.js';

it.each([
  ['passes', '', 0, []],
  ['fails', 'process.exit(1)', 1, ['chaos']],
  ['is killed', "process.kill(process.pid, 'SIGKILL')", null, []],
])('a run that %s removes its directory', async (_, ending, exitCode, evidence) => {
  const memory = temporaryDirectory();
  const disk = temporaryDirectory();
  onTestFinished(() => {
    for (const directory of [memory, disk]) rmSync(directory, { recursive: true });
  });
  const script = `
    import { mkdirSync, writeFileSync } from 'node:fs';
    import { createRunDirectory } from './test/harness/run-directory.mjs';
    const directory = createRunDirectory(process.argv[1]);
    for (const name of ['/chaos', '/other']) mkdirSync(directory + name);
    writeFileSync(directory + '/chaos/keep', '');
    ${ending}`;
  const args = ['--input-type=module', '-e', script, memory];
  const { code, output } = await run(process.execPath, args, { env: { TMPDIR: disk } });
  expect(code, output).toBe(exitCode);
  await eventually('the directory is removed', async () => readdirSync(memory).length === 0);
  expect(readdirSync(disk)).toEqual(evidence);
});
