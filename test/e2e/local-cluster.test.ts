// helios-cluster on a data directory that is in use, or that has another layout.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { REPOSITORY } from '../harness/repository.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';

/** Resolves when the cluster is up or the launcher has exited. */
async function launch(directory: string, ...args: string[]) {
  const common = [`--data-dir=${directory}`, '--ports-from=0', '--no-smtp'];
  const child = spawn(join(REPOSITORY, 'bin/helios-cluster'), [...common, ...args]);
  let output = '';
  let status: number | undefined;
  child.stdout.on('data', (chunk) => {
    output += chunk;
  });
  const closed = once(child, 'close').then(([code]) => {
    status = code;
  });
  const stop = (): Promise<void> => {
    child.kill();
    return closed;
  };
  onTestFinished(stop);
  await eventually(
    'the cluster is up or the launcher has exited',
    () => status !== undefined || /is up/.test(output),
  );
  return { output, status, stop, pid: child.pid };
}

it('refuses a data directory that is in use or has another layout, and keeps its data', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const expectRefusal = async (text: string, ...args: string[]): Promise<void> => {
    const { output, status } = await launch(directory, ...args);
    expect([status, ...output.trim().split('\n')]).toEqual([2, expect.stringContaining(text)]);
    expect(existsSync(join(directory, 'node2/appendonlydir'))).toBe(true);
  };
  const first = await launch(directory, '--nodes=2');
  await expectRefusal(`already running in ${directory} (pid ${first.pid})`, '--nodes=2');
  await expectRefusal('already running', '--reset');
  // The launchers of released versions hold no lock, but their nodes do.
  rmSync(join(directory, 'cluster.lock'));
  await expectRefusal('already running', '--reset');
  await first.stop();

  await expectRefusal('another layout; start with --nodes=2 --shards=1', '--nodes=1');
  expect((await launch(directory, '--nodes=1', '--reset')).output).toContain('Helios is up');
});
