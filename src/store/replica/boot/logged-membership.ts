// Reads the latest membership from disk without opening the log for writing.

import type { Disk } from '../../../platform/disk.js';
import type { Membership } from '../../raft/types.js';
import { findBackup } from '../../storage/backup.js';
import { readAux } from '../../storage/rdb/aux-fields.js';
import { readLog } from '../../storage/read-log.js';
import { membershipOfSnapshot } from '../snapshots/snapshot-aux.js';
import { entryOf } from '../writes/core-entry.js';

/** Null if the log is missing or unreadable. */
export async function loggedMembership(disk: Disk, dataDir: string): Promise<Membership | null> {
  try {
    const data = await findBackup(disk, dataDir);
    if (!('directory' in data)) return null;
    const { snapshot, records } = await readLog(disk, data.directory, data.files, null);
    const logged = records.flatMap((record) => entryOf(record).membership ?? []);
    if (logged.length > 0) return logged.at(-1)!;
    if (snapshot === null) return null;
    return membershipOfSnapshot((await readAux(disk, snapshot.path)).aux, snapshot.path);
  } catch {
    return null;
  }
}
