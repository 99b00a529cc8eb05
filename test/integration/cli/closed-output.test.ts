// The exit status of helios-cli when a reader such as `head` has closed its output.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { cli } from './run-cli.js';

it.each([
  ['stdout', ['init', 'renew'], 0],
  ['stdout', ['--json', 'deploy', 'misspelt'], 2],
  ['stderr', ['deploy', 'misspelt'], 2],
] as const)('with %s closed, %j exits with %i', async (stream, args, status) => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  expect((await cli(['init', 'a.test', '--dir', directory])).code).toBe(0);
  const child = spawn('bin/helios-cli', [...args, '--dir', directory]);
  child[stream].destroy();
  expect(await once(child, 'exit')).toEqual([status, null]);
});
