// The data directory of helios-cluster. A marker file shows that helios-cluster created it; --reset
// deletes no other directory.

import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { OperationalError } from '../base/errors.js';
import { makeDirectory } from '../platform/make-directory.js';

const MARKER = '.helios-cluster';
const SECRET = 'cluster.secret';

/** Creates the directory, and the marker if it is empty. */
export function prepareDataDirectory(directory: string): void {
  makeDirectory(directory);
  if (readdirSync(directory).length > 0) return;
  writeFileSync(join(directory, MARKER), 'Made by helios-cluster; --reset may delete this.\n');
}

/** Creates the cluster secret file if needed. The secret lets a node rejoin after data loss. */
export function secretFile(directory: string): string {
  const path = join(directory, SECRET);
  makeDirectory(directory);
  if (!existsSync(path)) writeFileSync(path, randomUUID(), { mode: 0o600 });
  return path;
}

/** Deletes the directory. Throws E_NOT_OURS if it is not empty and has no marker. */
export function resetDataDirectory(directory: string): void {
  if (!existsSync(directory) || readdirSync(directory).length === 0) return;
  if (!existsSync(join(directory, MARKER))) {
    throw new OperationalError(
      'E_NOT_OURS',
      `--reset: ${directory} was not made by helios-cluster (it has no ${MARKER} file); ` +
        'delete it yourself, or choose another with --data-dir',
    );
  }
  rmSync(directory, { recursive: true });
}

/** The last lines of a log. */
export function logTail(file: string, lines: number): string {
  if (!existsSync(file)) return '';
  return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
}
