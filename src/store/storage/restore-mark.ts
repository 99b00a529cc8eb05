// A marker file that exists during a restore, so that no node starts on partly restored data.

import { OperationalError } from '../../base/errors.js';
import type { Disk } from '../../platform/files/disk.js';

export const RESTORE_MARKER_FILE = 'restore-unfinished';

export async function markRestore(disk: Disk, dataDirectory: string): Promise<void> {
  const file = await disk.open(`${dataDirectory}/${RESTORE_MARKER_FILE}`, { create: true });
  await file.close();
  await disk.syncDirectory(dataDirectory);
}

export async function endRestore(disk: Disk, dataDirectory: string): Promise<void> {
  await disk.remove(`${dataDirectory}/${RESTORE_MARKER_FILE}`);
  await disk.syncDirectory(dataDirectory);
}

/** Rejects with E_RESTORE if the marker exists. */
export async function refuseUnfinishedRestore(disk: Disk, dataDirectory: string): Promise<void> {
  if (!(await disk.exists(`${dataDirectory}/${RESTORE_MARKER_FILE}`))) return;
  throw new OperationalError(
    'E_RESTORE',
    `a restore to ${dataDirectory} was interrupted. Delete the ` +
      'directory and run helios-cli restore again.',
  );
}
