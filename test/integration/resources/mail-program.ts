// Starts a mail program for the duration of a test.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { type Daemon, END_WITH_PARENT } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

/** `PORT` in a flag becomes a free port. `wrapper` is a command that executes the program. */
export async function startMailProgram(
  program: string,
  flags: readonly string[],
  store: Daemon,
  wrapper: readonly string[] = [],
): Promise<{ pid: number; port: number }> {
  const [port] = (await freePorts(1)) as [number];
  const args = ['--metrics-port=0', ...flags.map((flag) => flag.replace('PORT', String(port)))];
  const command = [...wrapper, join(REPOSITORY, 'bin', program), ...args];
  const child = spawn(command[0]!, command.slice(1), {
    env: {
      ...process.env,
      NODE_OPTIONS: END_WITH_PARENT,
      VALKEY_URL: `valkey://127.0.0.1:${store.port}`,
    },
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  (await eventually('the port opens', () => RespClient.connect('127.0.0.1', port, 1000))).close();
  return { pid: child.pid!, port };
}
