// A node keeps serving and can exit even if its output pipe or its log disk is full.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { closeSync, constants, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ATLASD } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

let directory = '';
let pipe = 0;
let child: ChildProcess | null = null;

beforeEach(() => {
  directory = temporaryDirectory();
  const path = join(directory, 'pipe');
  execFileSync('mkfifo', [path]);
  pipe = openSync(path, constants.O_RDWR);
  const filler = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  expect(() => {
    for (;;) writeSync(filler, 'x'.repeat(4096));
  }).toThrow(/EAGAIN/);
  closeSync(filler);
});
afterEach(() => {
  child?.kill('SIGKILL');
  closeSync(pipe);
  rmSync(directory, { recursive: true, force: true });
});

/** Starts a node that prints to a full pipe. Resolves with its exit status. */
function start(...flags: string[]): Promise<number | null> {
  const started = spawn(ATLASD, flags, { stdio: ['ignore', pipe, pipe] });
  child = started;
  return new Promise((resolve) => started.once('exit', resolve));
}

it.each([[[]], [['-log-file=/dev/full']]])(
  'serves clients and exits on SIGTERM while its log is blocked, with %j',
  async (flags) => {
    const port = await freePort();
    const where = [`-data-dir=${join(directory, 'data')}`, `-listen=127.0.0.1:${port}`];
    const ended = start(...where, ...flags);
    await eventually('it answers', async () => (await ask(port, 'SET a 1')) === 'OK');
    child!.kill('SIGTERM');
    expect(await ended).toBe(0);
  },
  20_000,
);

it('exits on a startup error while its output pipe is full', async () => {
  expect(await start(`-data-dir=${ATLASD}`)).toBe(1);
}, 20_000);
