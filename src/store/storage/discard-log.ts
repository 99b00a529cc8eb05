// Sets aside a log that must not be used any more, because it is damaged or belongs to a cluster
// this node has left. If all members do that, these logs are the only copies of the data. So a log
// moves in one step, and only the operator deletes it. Earlier logs get a number.

import { resolve } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import type { SetAsideLog } from '../../base/reports/set-aside-log.js';
import type { Disk } from '../../platform/files/disk.js';
import { findBackup } from './backup.js';
import { DUMP_NAME, isOwnDump } from './dump-file.js';
import { AOF_DIRECTORY, isTemporary, MANIFEST_NAME, seqOfIncr } from './manifest.js';
import { readAux } from './rdb/aux-fields.js';
import { isWithoutRecords, readLog } from './read-log.js';
import { UNDO_DIRECTORY } from './undo-copies.js';

export const DISCARDED_DIRECTORY = `${AOF_DIRECTORY}.discarded`;

/** Returns the new path of the log; empty if there was nothing to keep. */
export async function discardLog(disk: Disk, dataDirectory: string): Promise<string> {
  const from = `${dataDirectory}/${AOF_DIRECTORY}`;
  const to = `${dataDirectory}/${DISCARDED_DIRECTORY}`;
  if (!(await disk.exists(from))) return '';
  // A restore must not take these copies for the past of the next log.
  const undo = `${dataDirectory}/${UNDO_DIRECTORY}`;
  if (await disk.exists(undo)) {
    await disk.removeDirectory(`${from}/${UNDO_DIRECTORY}`);
    await disk.rename(undo, `${from}/${UNDO_DIRECTORY}`);
  }
  // Otherwise the next start would import dump.rdb as Redis data.
  if (await isOwnDump(disk, dataDirectory)) {
    await disk.rename(`${dataDirectory}/${DUMP_NAME}`, `${from}/${DUMP_NAME}`);
  }
  await disk.syncDirectory(from);
  const hasEarlier = await disk.exists(to);
  const isKept = !hasEarlier || (await hasData(disk, from));
  if (isKept && hasEarlier) await moveToFreeNumber(disk, to);
  if (isKept) await disk.rename(from, to);
  else await disk.removeDirectory(from);
  await disk.syncDirectory(dataDirectory);
  return isKept ? to : '';
}

async function moveToFreeNumber(disk: Disk, directory: string): Promise<void> {
  let number = 1;
  while (await disk.exists(`${directory}.${number}`)) number += 1;
  await disk.rename(directory, `${directory}.${number}`);
}

async function hasData(disk: Disk, directory: string): Promise<boolean> {
  for (const name of await disk.list(directory)) {
    if (name === MANIFEST_NAME || isTemporary(name)) continue;
    if (seqOfIncr(name) === null) return true;
    if (!(await isWithoutRecords(disk, `${directory}/${name}`))) return true;
  }
  return false;
}

/** Reads the log as a restore would. Undefined if it is missing, empty or damaged. */
export async function inspectDiscardedLog(
  disk: Disk,
  dataDirectory: string,
): Promise<SetAsideLog | undefined> {
  const path = resolve(dataDirectory, DISCARDED_DIRECTORY);
  try {
    const found = await findBackup(disk, path);
    if (!('directory' in found)) return undefined;
    const { records, snapshot } = await readLog(disk, found.directory, found.files, null);
    const last = records.at(-1)?.record;
    if (last !== undefined) return { path, index: last.index, term: last.term, time: last.time };
    if (snapshot === null) return undefined;
    const time = Number((await readAux(disk, snapshot.path)).aux.get('helios-time'));
    return { path, index: snapshot.index, term: snapshot.term, time };
  } catch (error) {
    if (error instanceof OperationalError) return undefined;
    throw error;
  }
}
