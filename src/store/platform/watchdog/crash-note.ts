// One line in a file, which tells the next start what this process was doing when it died. It is
// written synchronously and never synced: it has to survive a crash of the process, not of the
// host. It serves only diagnosis, so disk errors are ignored.

import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { waitForDisk } from '../../../platform/files/disk-wait.js';

export class CrashNote {
  readonly #path: string;
  #fd: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Empty if there is no note. */
  read(): string {
    return tryDisk(() => readFileSync(this.#path, 'latin1').split('\n')[0]) ?? '';
  }

  write(line: string): void {
    tryDisk(() => {
      this.#fd ??= openSync(this.#path, 'w');
      writeSync(this.#fd, `${line}\n`, 0);
    });
  }

  remove(): void {
    const fd = this.#fd;
    this.#fd = undefined;
    tryDisk(() => {
      if (fd !== undefined) closeSync(fd);
      rmSync(this.#path, { force: true });
    });
  }
}

function tryDisk<T>(call: () => T): T | undefined {
  try {
    return waitForDisk(call);
  } catch {
    return undefined;
  }
}
