// One directory holds all temporary files of a Vitest run, so that tests cannot leave any behind.

import { spawn } from 'node:child_process';
import { chmodSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Creates a directory in `parent` that is removed when this process exits or is killed. */
export function createRunDirectory(parent) {
  // The name is short, because the path of a Unix socket is limited to about 100 bytes.
  const directory = mkdtempSync(join(parent, 'helios-'));
  // Some tests start programs as other users.
  chmodSync(directory, 0o1777);
  process.once('exit', (code) => {
    try {
      if (code !== 0) saveEvidence(directory);
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
    } catch (error) {
      console.warn(`Cannot clean up ${directory}: ${error}`);
    }
  });
  // A killed process runs no exit handler, but the kernel closes this shell's standard input.
  // Daemons may still be writing then, hence the second attempt.
  const cleanUp = 'read _; rm -rf "$0" || { sleep 10; rm -rf "$0"; }';
  const options = { detached: true, stdio: ['pipe', 'ignore', 'ignore'] };
  spawn('sh', ['-c', cleanUp, directory], options).unref();
  return directory;
}

/** A failed chaos run marks its logs and data with a file named `keep`. */
function saveEvidence(directory) {
  for (const name of readdirSync(directory)) {
    if (!existsSync(join(directory, name, 'keep'))) continue;
    const target = join(tmpdir(), name);
    cpSync(join(directory, name), target, { recursive: true });
    console.warn(`The files of a failed chaos run are now in ${target}`);
  }
}
