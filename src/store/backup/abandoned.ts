// Cleans up after backups that were interrupted. An unfinished backup does not record its shard,
// and shards share one directory or prefix, so only age shows that nobody is still writing it.

import { reasonOf } from '../../base/errors.js';
import type { BrokenBackup } from './catalogue.js';
import { startOf } from './names.js';
import type { BackupTarget } from './target.js';

const ABANDONED_AFTER_MS = 24 * 3_600_000;

export function isAbandoned({ folder, isComplete }: BrokenBackup, now: number): boolean {
  return !isComplete && startOf(folder) < now - ABANDONED_AFTER_MS;
}

/** Never rejects: this needs a permission that backups themselves do not need. */
export async function abortStaleUploads(
  place: BackupTarget,
  now: number,
  warn: (message: string) => void,
): Promise<void> {
  try {
    await place.abortUploads?.(now - ABANDONED_AFTER_MS);
  } catch (error) {
    warn(`Cannot abort stale multipart uploads: ${reasonOf(error)}`);
  }
}
