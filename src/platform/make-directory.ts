// Creates a directory and its parents. `fs.mkdir` with `recursive` does not do: below a directory
// in which nothing can be created, such as /proc, it tries again for ever.

import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { DiskError } from './disk-fault.js';

/** Does nothing if the directory exists. Throws a DiskError. */
export function makeDirectory(path: string): void {
  try {
    mkdirSync(path);
  } catch (error) {
    if (existsSync(path) && statSync(path).isDirectory()) return;
    const parent = dirname(path);
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || existsSync(parent)) {
      throw new DiskError('mkdir', path, error as Error);
    }
    makeDirectory(parent);
    makeDirectory(path);
  }
}
