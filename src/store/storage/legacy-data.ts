// Keeps the data directory from before a format upgrade, so that the old version can still open it.
// It is deleted once this node has caught up with its cluster.

import type { Disk } from '../../platform/disk.js';
import { DATA_FORMAT } from './data-format.js';
import { AOF_DIRECTORY } from './manifest.js';

const LEGACY_DIRECTORY = 'before-upgrade';
const SEAL_FILE = 'stable.seal';

export function legacyDirectory(dataDirectory: string): string {
  return `${dataDirectory}/${LEGACY_DIRECTORY}`;
}

/** Moves the log aside before it is replaced. */
export async function keepLegacyLog(
  disk: Disk,
  dataDirectory: string,
  format: number,
): Promise<void> {
  const log = `${dataDirectory}/${AOF_DIRECTORY}`;
  // This log is an intermediate result of the same upgrade.
  if (format === DATA_FORMAT && (await hasLegacyLog(disk, dataDirectory))) {
    await disk.removeDirectory(log);
    return;
  }
  const former = `${legacyDirectory(dataDirectory)}/${AOF_DIRECTORY}`;
  await disk.removeDirectory(former);
  await disk.rename(log, former);
}

export function hasLegacyLog(disk: Disk, dataDirectory: string): Promise<boolean> {
  return disk.exists(`${legacyDirectory(dataDirectory)}/${AOF_DIRECTORY}`);
}

/** Saves the term and vote, from which the old version rebuilds its Raft directory. */
export async function keepTermAndVote(
  disk: Disk,
  dataDirectory: string,
  raftDirectory: string,
): Promise<void> {
  const directory = `${legacyDirectory(dataDirectory)}/raft`;
  await disk.makeDirectory(directory);
  if (!(await disk.exists(`${raftDirectory}/${SEAL_FILE}`))) return;
  await disk.replaceFile(
    `${directory}/${SEAL_FILE}`,
    await disk.readFile(`${raftDirectory}/${SEAL_FILE}`),
  );
}

export async function removeLegacyData(disk: Disk, dataDirectory: string): Promise<void> {
  await disk.removeDirectory(legacyDirectory(dataDirectory));
}
