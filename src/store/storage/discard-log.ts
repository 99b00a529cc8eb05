// Moves aside a log that must not be used any more, because it is damaged or belongs to a cluster
// this node has left. One copy is kept for the operator; the next call replaces it. The manifest is
// moved first, so that a crash in between leaves no usable log.

import type { Disk } from '../../platform/disk.js';
import { DUMP_NAME, isOwnDump } from './dump-file.js';
import { AOF_DIRECTORY, MANIFEST_NAME } from './manifest.js';
import { UNDO_DIRECTORY } from './undo-copies.js';

export const DISCARDED_DIRECTORY = `${AOF_DIRECTORY}.discarded`;

/** Returns the new path of the log; empty when there was none. */
export async function discardLog(disk: Disk, dataDirectory: string): Promise<string> {
  const from = `${dataDirectory}/${AOF_DIRECTORY}`;
  const to = `${dataDirectory}/${DISCARDED_DIRECTORY}`;
  if (!(await disk.exists(from))) return '';
  if (await disk.exists(to)) {
    await disk.removeDirectory(`${to}/${UNDO_DIRECTORY}`);
    for (const name of await disk.list(to)) await disk.remove(`${to}/${name}`);
  } else await disk.makeDirectory(to);
  // A restore must not take these copies for the past of the next log.
  const undo = `${dataDirectory}/${UNDO_DIRECTORY}`;
  if (await disk.exists(undo)) await disk.rename(undo, `${to}/${UNDO_DIRECTORY}`);
  // Otherwise the next start would import dump.rdb as Redis data.
  if (await isOwnDump(disk, dataDirectory)) {
    await disk.rename(`${dataDirectory}/${DUMP_NAME}`, `${to}/${DUMP_NAME}`);
    await disk.syncDirectory(dataDirectory);
  }
  const names = await disk.list(from);
  const manifest = names.filter(isManifest);
  const rest = names.filter((name) => !isManifest(name));
  for (const name of [...manifest, ...rest]) {
    await disk.rename(`${from}/${name}`, `${to}/${name}`);
    if (isManifest(name)) await disk.syncDirectory(from);
  }
  await disk.syncDirectory(from);
  await disk.syncDirectory(to);
  return names.length === 0 ? '' : to;
}

function isManifest(name: string): boolean {
  return name === MANIFEST_NAME;
}
