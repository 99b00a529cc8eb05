// Hard-links the newest snapshot as dump.rdb, where Redis backup scripts expect it.

import type { Disk } from '../../platform/files/disk.js';
import { isOwnBase } from './foreign-files.js';

export const DUMP_NAME = 'dump.rdb';

export async function isOwnDump(disk: Disk, directory: string): Promise<boolean> {
  const path = `${directory}/${DUMP_NAME}`;
  return (await disk.exists(path)) && (await isOwnBase(disk, path).catch(() => false));
}

/** An imported Redis dump.rdb is preserved as dump.rdb.imported. */
export async function linkDump(disk: Disk, directory: string, snapshot: string): Promise<void> {
  if (disk.link === undefined) return;
  const path = `${directory}/${DUMP_NAME}`;
  const isForeign = (await disk.exists(path)) && !(await isOwnDump(disk, directory));
  if (isForeign) await disk.rename(path, `${path}.imported`);
  const temporary = `${directory}/temp-dump.rdb`;
  await disk.remove(temporary);
  await disk.link(snapshot, temporary);
  await disk.rename(temporary, path);
}
