// Injects disk, clock and main thread faults into daemons started through fault-daemon.mjs.

import { createConnection } from 'node:net';
import { join } from 'node:path';
import type { Daemon } from './daemon.js';
import { REPOSITORY } from './repository.js';

/** The command that starts a daemon with fault injection. */
export const FAULT_DAEMON: readonly string[] = [
  join(REPOSITORY, 'bin/node-with-heap'),
  join(REPOSITORY, 'test/harness/fault-daemon.mjs'),
];

const ANSWER_MS_MAX = 1000;

/**
 * Sends one command (see fault-daemon.mjs). Resolves when it is done, with false if there was no
 * reply.
 */
export function injectFault({ dataDir }: Daemon, line: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createConnection(`${dataDir}.control`, () => socket.write(`${line}\n`));
    socket.setTimeout(ANSWER_MS_MAX, () => socket.destroy());
    socket.on('data', () => {
      resolve(true);
      socket.destroy();
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(false));
  });
}
