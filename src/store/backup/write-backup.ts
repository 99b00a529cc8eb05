// Writes a member's snapshot and log to a backup target. backup.json is written last and marks the
// backup as complete.

import type { StoredBackup } from './catalogue.js';
import type { DataCopy, LogCopy } from './copy.js';
import { formatDescription } from './description.js';
import { backupName, DESCRIPTION, SNAPSHOT, segmentFileName } from './names.js';
import { type BackupTarget, pathIn, writeWhole } from './target.js';

export interface WriteOptions {
  /** Unix time in ms. */
  readonly now: () => number;
  readonly random: (length: number) => Buffer;
  /** Reports the snapshot bytes and log entries written so far, each with its total. */
  readonly progress?: (bytes: number, of: number, entry: number, through: number) => void;
}

/** A backup to which log segments are still being added. */
export type GrowingBackup = Pick<StoredBackup, 'place' | 'folder' | 'title' | 'about' | 'last'>;

/** On failure, tries to remove the partial backup. */
export async function writeBackup(
  place: BackupTarget,
  copy: DataCopy,
  { now, random, progress = () => {} }: WriteOptions,
): Promise<GrowingBackup> {
  const { facts } = copy;
  const { index, term, time, bytes, through } = facts;
  const folder = backupName(now(), random(3));
  const title = `${place.title}/${folder}`;
  async function* snapshot(): AsyncGenerator<Uint8Array> {
    let done = 0;
    for await (const chunk of copy.snapshot()) {
      yield chunk;
      done += chunk.length;
      progress(done, bytes, index, through);
    }
  }
  try {
    await place.write(pathIn(folder, SNAPSHOT), bytes, snapshot());
    const begun = { place, folder, title, last: { index, term, time } };
    const { last } = await archiveLog(begun, copy, (entry) =>
      progress(bytes, bytes, entry, through),
    );
    const about = { ...facts, through: last.index, made: now() };
    await writeWhole(place, pathIn(folder, DESCRIPTION), formatDescription(about));
    return { ...begun, about, last };
  } catch (error) {
    await removeUnfinished(place, folder);
    throw error;
  }
}

/** Archives the entries that the backup lacks, and returns the extended backup. */
export async function archiveLog<Backup extends Pick<GrowingBackup, 'place' | 'folder' | 'last'>>(
  backup: Backup,
  copy: LogCopy,
  progress: (entry: number) => void = () => {},
): Promise<Backup> {
  const { place, folder } = backup;
  // Capture the end now, because the log keeps growing.
  const { end } = copy;
  let { last } = backup;
  while (last.index < end) {
    const piece = await copy.log(last);
    await writeWhole(place, pathIn(folder, segmentFileName(piece)), piece.bytes);
    last = { index: piece.index, term: piece.term, time: piece.time };
    progress(last.index);
  }
  return { ...backup, last };
}

/** Writes and removes a file. Rejects if that fails. `folder` is an unused backup name. */
export async function probeTarget(place: BackupTarget, folder: string): Promise<void> {
  await writeWhole(place, pathIn(folder, SNAPSHOT), Buffer.from('trial'));
  await place.remove(folder, await place.files(folder));
}

async function removeUnfinished(place: BackupTarget, folder: string): Promise<void> {
  try {
    await place.remove(folder, await place.files(folder));
  } catch {
    // The target may be unavailable. Leftover files are ignored, because backup.json is missing.
  }
}
