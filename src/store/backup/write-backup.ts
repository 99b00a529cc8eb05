// Stores the copy of a member as a backup, and what follows in its log. The description comes last:
// until then nobody takes the files for a backup.

import type { StoredBackup } from './catalogue.js';
import type { DataCopy, LogCopy } from './copy.js';
import { formatDescription } from './description.js';
import { backupName, DESCRIPTION, pieceName, SNAPSHOT } from './names.js';
import { type BackupTarget, pathIn, writeWhole } from './target.js';

export interface WriteOptions {
  /** Ms since 1970. */
  readonly now: () => number;
  /** Random bytes. */
  readonly chance: (length: number) => Buffer;
  /** Called often, with what is stored of the snapshot and of the log. */
  readonly progress?: (bytes: number, of: number, entry: number, through: number) => void;
}

/** A backup that grows. */
export type GrowingBackup = Pick<StoredBackup, 'place' | 'folder' | 'title' | 'about' | 'last'>;

/** If it rejects, nothing of it is left, or only files that nobody takes for a backup. */
export async function writeBackup(
  place: BackupTarget,
  copy: DataCopy,
  { now, chance, progress = () => {} }: WriteOptions,
): Promise<GrowingBackup> {
  const { facts } = copy;
  const { index, term, time, bytes, through } = facts;
  const folder = backupName(now(), chance(3));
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
    const { last } = await followLog(begun, copy, (entry) =>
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

/** Stores the entries that the copy has and the backup has not. Resolves with the longer backup. */
export async function followLog<Backup extends Pick<GrowingBackup, 'place' | 'folder' | 'last'>>(
  backup: Backup,
  copy: LogCopy,
  progress: (entry: number) => void = () => {},
): Promise<Backup> {
  const { place, folder } = backup;
  // Writes go on: it ends with what is there now.
  const { end } = copy;
  let { last } = backup;
  while (last.index < end) {
    const piece = await copy.log(last);
    await writeWhole(place, pathIn(folder, pieceName(piece)), piece.bytes);
    last = { index: piece.index, term: piece.term, time: piece.time };
    progress(last.index);
  }
  return { ...backup, last };
}

async function removeUnfinished(place: BackupTarget, folder: string): Promise<void> {
  try {
    await place.remove(folder, await place.files(folder));
  } catch {
    // The place may be gone. Without a description the rest is no backup.
  }
}
