// Writes a member's snapshot and log to a backup target. backup.json is written last and marks the
// backup as complete.

import type { StoredBackup } from './catalogue.js';
import type { DataCopy, LogCopy } from './copy.js';
import { formatDescription } from './description.js';
import { type BackupFolder, writeDataFile } from './encryption.js';
import {
  backupName,
  DESCRIPTION,
  type SegmentRange,
  SNAPSHOT,
  segmentFileName,
  sizeMarkerName,
} from './names.js';
import { type BackupTarget, pathIn, singleChunk, writeWhole } from './target.js';

export interface WriteOptions {
  /** Unix time in ms. */
  readonly now: () => number;
  readonly random: (length: number) => Buffer;
  /** Public keys to encrypt to. Without any, the backup is in clear text. */
  readonly recipients?: readonly string[];
  /** A time before which the copy has every acknowledged write, if a quorum has confirmed that. */
  readonly currentAt?: number;
  /** Reports the snapshot bytes and log entries written so far, each with its total. */
  readonly progress?: (bytes: number, of: number, entry: number, through: number) => void;
}

/** A backup to which log segments are still being added. */
export type GrowingBackup = Pick<StoredBackup, 'place' | 'folder' | 'title' | 'about' | 'last'>;

/** On failure, tries to remove the partial backup. */
export async function writeBackup(
  place: BackupTarget,
  copy: DataCopy,
  { now, random, recipients = [], currentAt = 0, progress = () => {} }: WriteOptions,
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
    const destination = { place, folder, recipients };
    const encryptedBytes = await writeDataFile(destination, SNAPSHOT, bytes, snapshot());
    const { last, logBytes } = await writeLog(destination, { index, term, time }, copy, (entry) =>
      progress(bytes, bytes, entry, through),
    );
    const plain = { ...facts, through: last.index, logBytes, currentAt, made: now() };
    const about = recipients.length === 0 ? plain : { ...plain, recipients, encryptedBytes };
    await writeWhole(place, pathIn(folder, DESCRIPTION), formatDescription(about));
    return { place, folder, title, about, last };
  } catch (error) {
    await removeUnfinished(place, folder);
    throw error;
  }
}

/** Archives the entries that the backup lacks, and returns the extended backup. */
export async function archiveLog(
  backup: GrowingBackup,
  copy: LogCopy,
  progress: (entry: number) => void = () => {},
): Promise<GrowingBackup> {
  const { place, folder, about } = backup;
  const destination = { place, folder, recipients: about.recipients ?? [] };
  const markSize = (segment: SegmentRange, bytes: number): Promise<void> =>
    writeWhole(place, pathIn(folder, sizeMarkerName(segment, bytes)), Buffer.alloc(0));
  // The marker comes first, so that a crash leaves no segment without one.
  const { last } = await writeLog(destination, backup.last, copy, progress, markSize);
  return { ...backup, last };
}

/** Returns the last entry written, and the total size of the new files. */
async function writeLog(
  destination: BackupFolder,
  after: GrowingBackup['last'],
  copy: LogCopy,
  progress: (entry: number) => void,
  beforeWrite?: (segment: SegmentRange, storedBytes: number) => Promise<void>,
): Promise<{ last: GrowingBackup['last']; logBytes: number }> {
  // Capture the end now, because the log keeps growing.
  const { end } = copy;
  let last = after;
  let logBytes = 0;
  while (last.index < end) {
    const piece = await copy.log(last);
    const { bytes } = piece;
    logBytes += await writeDataFile(
      destination,
      segmentFileName(piece),
      bytes.length,
      singleChunk(bytes),
      async (storedBytes) => beforeWrite?.(piece, storedBytes),
    );
    last = { index: piece.index, term: piece.term, time: piece.time };
    progress(last.index);
  }
  return { last, logBytes };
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
