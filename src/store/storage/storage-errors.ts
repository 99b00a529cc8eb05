// Errors for a damaged or foreign data directory. Each message says what the operator can do.

import { dirname } from 'node:path';
import { OperationalError } from '../../base/errors.js';

const REPLACE =
  'Restore it from a backup, or let this node join the cluster again with an empty data directory.';

/** A file is damaged or missing. */
export class DamageError extends OperationalError {
  /** The message without the advice, which applies only at startup. */
  readonly damage: string;

  constructor(code: string, damage: string, advice = REPLACE, options?: ErrorOptions) {
    super(code, `${damage}. ${advice}`, options);
    this.damage = damage;
  }
}

/** The log is damaged or has a gap, so this node must not vote with it. Code E_LOG_CORRUPT. */
export class LogCorruptError extends DamageError {
  readonly file: string;
  /** Byte offset of the damage in the file. */
  readonly offset: number;
  /** Index of the record expected there. */
  readonly expectedIndex: number;

  constructor(file: string, offset: number, expectedIndex: number, what: string) {
    super(
      'E_LOG_CORRUPT',
      `the log is damaged: ${file} at offset ${offset}, where record ${expectedIndex} is expected: ${what}`,
      'A crash does not cause this, but a failing disk or a changed file does. Entries from here on ' +
        'may have been acknowledged, so this node must fetch them from its peers; a single node ' +
        'needs a backup.',
    );
    this.file = file;
    this.offset = offset;
    this.expectedIndex = expectedIndex;
  }
}

export function truncatedLog(directory: string, found: string, expected: string): DamageError {
  return new DamageError(
    'E_LOG_CORRUPT',
    `the log in ${directory} ends at entry ${found}, but ended at entry ${expected} when this node shut down`,
    'Acknowledged writes may be missing. Restore a backup, or continue with the remaining data: ' +
      `helios-cli restore --from ${directory} --data-dir NEW`,
  );
}

export function damagedRing(path: string): DamageError {
  return new DamageError(
    'E_LOG_CORRUPT',
    `${path} is damaged, and may hold acknowledged writes that the log lacks`,
    `Restore a backup, or delete that file and ${continueWithoutRing(path)}`,
  );
}

export function detachedRing(path: string): DamageError {
  return new DamageError(
    'E_LOG_CORRUPT',
    `${path} is missing or does not continue the log, which may lack acknowledged writes`,
    `Put that file back, restore a backup, or ${continueWithoutRing(path)}`,
  );
}

function continueWithoutRing(path: string): string {
  const restore = `helios-cli restore --from ${dirname(path)} --data-dir NEW --accept-older`;
  return `continue without those writes: ${restore}`;
}

export function damagedSnapshot(path: string, cause: Error): DamageError {
  return new DamageError('E_RDB', `${path} is damaged: ${cause.message}`, REPLACE, { cause });
}

export function missingFile(path: string, neededBy: string): DamageError {
  return new DamageError('E_LOG_MISSING', `${path} is missing, although ${neededBy} needs it`);
}

export function unlistedSegment(path: string, manifest: string): DamageError {
  return new DamageError(
    'E_MANIFEST',
    `${path} contains records but is not listed in ${manifest}, so the manifest has lost lines`,
  );
}

export function foreignOwner(path: string, found: string, expected: string): OperationalError {
  return new OperationalError(
    'E_FOREIGN_DATA',
    `${path} belongs to node ${found}, this node is ${expected}. Point data_dir and raft.data_dir ` +
      'at directories of the same node. To begin a new cluster with the data of a copy: ' +
      'helios-cli restore --from COPY --data-dir NEW',
  );
}
