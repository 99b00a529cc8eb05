// Creates a directory and its parents. Recursive `fs.mkdir` is avoided because it loops forever
// under directories such as /proc.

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
