// Lists the backups in a target. restorable.ts decides which of them a restore can use.

import { basename } from 'node:path';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { type BackupDescription, parseDescription } from './description.js';
import { isWithin, type RestorePoint, reaches, type TimedIndex } from './moment.js';
import {
  DESCRIPTION,
  ENCRYPTED_SUFFIX,
  lastMarkedIndex,
  parseCurrentMarkers,
  parseSegmentFiles,
  SNAPSHOT,
  type StoredSegment,
  startOf,
  storedName,
} from './names.js';
import { mapOverlapped } from './overlap.js';
import { type BackupTarget, pathIn, readWhole, type StoredFile } from './target.js';
import { oldestFirst } from './timelines.js';

export interface StoredBackup {
  readonly place: BackupTarget;
  /** Empty if the target points directly at the backup. */
  readonly folder: string;
  /** The backup's path or URL, as accepted by --from. */
  readonly title: string;
  readonly about: BackupDescription;
  readonly pieces: readonly StoredSegment[];
  readonly bytes: number;
  /** The last entry in the backup. `time` is Unix time in ms. */
  readonly last: { readonly index: number; readonly term: number; readonly time: number };
  /** The backup has every write up to this time. For an idle cluster, it is after `last.time`. */
  readonly coversUntil: number;
  /** A log segment is missing, empty or truncated, so the later ones cannot be used. */
  readonly hasGap?: boolean;
  /** Entries after `last` were archived up to at least this index, and are lost. Otherwise 0. */
  readonly lostThrough?: number;
  /** The name of the truncated segment at which the usable log ends. */
  readonly truncatedFile?: string | undefined;
  /** Entries after this index were discarded by a disaster recovery, and must be skipped. */
  readonly abandonedAfter?: number;
  /** A recovery superseded this backup's timeline, but no backup records at which entry. */
  readonly isForkUnknown?: boolean;
}

/** A folder that holds an unfinished, damaged or unreadable backup. */
export interface BrokenBackup {
  readonly folder: string;
  readonly files: readonly StoredFile[];
  /** False only if the backup is known to be unfinished. */
  readonly isComplete: boolean;
  /** The backup may be intact, for example if it belongs to another user. */
  readonly isUnreadable?: boolean;
  readonly problem: string;
}

export interface BackupCatalogue {
  /**
   * Sorted by timeline and last log index. Timestamps and snapshot indexes are unreliable: a clock
   * may jump, and a member's snapshot may be older than the previous backup's.
   */
  readonly backups: readonly StoredBackup[];
  readonly broken: readonly BrokenBackup[];
}

/** True if the target contains any backup, even an unfinished one. */
export async function hasBackups(place: BackupTarget): Promise<boolean> {
  return (await place.files('')).some(isBackupMarker) || (await place.folders()).length > 0;
}

function isBackupMarker({ name }: StoredFile): boolean {
  return name === DESCRIPTION || name === SNAPSHOT || name === SNAPSHOT + ENCRYPTED_SUFFIX;
}

/** A folder's listing may take many requests, or many file descriptors. */
const FOLDERS_AT_ONCE = 8;
const LISTING_PASSES_MAX = 5;

/** Null if the folder is empty or gone. */
type FolderContents = StoredBackup | BrokenBackup | null;

export async function listBackups(place: BackupTarget): Promise<BackupCatalogue> {
  const own = await place.files('');
  const found = own.some(isBackupMarker)
    ? [await readFolder(place, '', own)]
    : await readFolders(place);
  const existing = found.filter((contents) => contents !== null);
  return {
    backups: oldestFirst(existing.filter((contents) => 'about' in contents)),
    broken: existing.filter((contents) => 'problem' in contents),
  };
}

/**
 * A folder without a backup may be one that retention is removing. Its successor is then complete,
 * but may have been missing or unfinished a moment ago, so another pass looks for it.
 */
async function readFolders(place: BackupTarget): Promise<readonly FolderContents[]> {
  const found = new Map<string, FolderContents>();
  const isComplete = (folder: string): boolean => {
    const contents = found.get(folder) ?? null;
    return contents !== null && ('about' in contents || contents.isComplete);
  };
  let folders: readonly string[] = [];
  for (let pass = 0; pass < LISTING_PASSES_MAX; pass++) {
    folders = await place.folders();
    const open = folders.filter((folder) => !isComplete(folder));
    const hasNewFolder = open.some((folder) => !found.has(folder));
    await mapOverlapped(open, FOLDERS_AT_ONCE, async (folder) => {
      found.set(folder, await readFolder(place, folder));
    });
    if (open.every(isComplete) || !(hasNewFolder || open.some(isComplete))) break;
  }
  return [...folders].sort().map((folder) => found.get(folder) ?? null);
}

async function readFolder(
  place: BackupTarget,
  folder: string,
  listed?: readonly StoredFile[],
): Promise<FolderContents> {
  let files = listed;
  const list = async (): Promise<readonly StoredFile[]> => {
    files = await place.files(folder);
    return files;
  };
  try {
    return await readChangingBackup(place, folder, listed ?? (await list()), list);
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    // Rejects if the whole target has become unavailable, rather than this one backup.
    if (files === undefined) await place.files('');
    const isUnreadable = !BACKUP_ERROR_CODES.has(error.code);
    // A removal may have begun after the last listing.
    if (isUnreadable && files !== undefined && !hasDescription(await list())) return null;
    if (files?.length === 0) return null;
    const isComplete = files === undefined || hasDescription(files);
    const subject = isUnreadable ? `${backupLocation(place, folder)} is unreadable: ` : '';
    const problem = subject + reasonOf(error);
    return { folder, files: files ?? [], isComplete, isUnreadable, problem };
  }
}

function hasDescription(files: readonly StoredFile[]): boolean {
  return files.some(({ name }) => name === DESCRIPTION);
}

/** Reads one backup. Null if it is missing, unfinished or damaged. */
export async function inspectBackup(
  place: BackupTarget,
  folder: string,
): Promise<StoredBackup | null> {
  const list = (): Promise<readonly StoredFile[]> => place.files(folder);
  try {
    return await readChangingBackup(place, folder, await list(), list);
  } catch (error) {
    if (error instanceof OperationalError && BACKUP_ERROR_CODES.has(error.code)) return null;
    throw error;
  }
}

/**
 * A listing is not atomic: it can miss a new file, and yet have a later one. So damage counts only
 * if a second listing confirms it.
 */
async function readChangingBackup(
  place: BackupTarget,
  folder: string,
  files: readonly StoredFile[],
  listAgain: () => Promise<readonly StoredFile[]>,
): Promise<StoredBackup> {
  try {
    const backup = await readBackup(place, folder, files, files);
    if (!backup.hasGap && backup.lostThrough === 0) return backup;
  } catch (error) {
    if (!(error instanceof OperationalError) || !hasDescription(files)) throw error;
    if (error.code !== 'E_BACKUP') throw error;
  }
  return readBackup(place, folder, await listAgain(), files);
}

const BACKUP_ERROR_CODES: ReadonlySet<string> = new Set(['E_BACKUP', 'E_FORMAT_VERSION']);

const DESCRIPTION_BYTES_MAX = 2 ** 20;

function backupLocation(place: BackupTarget, folder: string): string {
  return folder === '' ? place.title : `${place.title}/${folder}`;
}

/**
 * Segments count as lost only if the `earlier` listing proves that they were written. backup.json
 * is read after the listings, which shows that no removal has affected them.
 */
async function readBackup(
  place: BackupTarget,
  folder: string,
  files: readonly StoredFile[],
  earlier: readonly StoredFile[],
): Promise<StoredBackup> {
  const title = backupLocation(place, folder);
  const sizeOf = (wanted: string): number => files.find(({ name }) => name === wanted)?.bytes ?? -1;
  if (sizeOf(DESCRIPTION) < 0) {
    throw new OperationalError('E_BACKUP', `${title} is not complete: it has no ${DESCRIPTION}`);
  }
  if (sizeOf(DESCRIPTION) > DESCRIPTION_BYTES_MAX) {
    throw new OperationalError('E_BACKUP', `${title}/${DESCRIPTION} is damaged: it is too large`);
  }
  const path = pathIn(folder, DESCRIPTION);
  const about = parseDescription(await readWhole(place, path), `${title}/${DESCRIPTION}`);
  const snapshot = storedName(SNAPSHOT, about.recipients);
  const bytes = sizeOf(snapshot);
  const expected = about.encryptedBytes ?? about.bytes;
  if (bytes !== expected) {
    const what = bytes < 0 ? 'is missing' : `has ${bytes} bytes instead of ${expected}`;
    throw new OperationalError('E_BACKUP', `${title} is damaged: ${snapshot} ${what}`);
  }
  const isEncrypted = about.recipients !== undefined;
  const segmentsIn = (listing: readonly StoredFile[]): readonly StoredSegment[] =>
    parseSegmentFiles(listing).filter(
      ({ name }) => name.endsWith(ENCRYPTED_SUFFIX) === isEncrypted,
    );
  const segments = segmentsIn(files);
  const { pieces, last, truncatedFile } = contiguousSegments(about, segments);
  if (last.index < about.through) {
    const gap = `the log after entry ${last.index} is missing`;
    throw new OperationalError('E_BACKUP', `${title} is damaged: ${gap}`);
  }
  const logBytes = totalBytes(pieces.filter(({ first }) => first <= about.through));
  if (logBytes < (about.logBytes ?? 0)) {
    const what = `the log up to entry ${about.through} has ${logBytes} bytes instead of ${about.logBytes}`;
    throw new OperationalError('E_BACKUP', `${title} is damaged: ${what}`);
  }
  const earlierSegments = earlier === files ? segments : segmentsIn(earlier);
  const hasGap =
    truncatedFile !== undefined || earlierSegments.some(({ index }) => index > last.index);
  const marked = lastMarkedIndex(earlier);
  const confirmed = parseCurrentMarkers(files).filter(({ index }) => index <= last.index);
  // Without `currentAt`, the folder's name is the best evidence, unless it was renamed.
  const currentAt = about.currentAt ?? (startOf(basename(title)) || 0);
  return {
    place,
    folder,
    title,
    about,
    pieces,
    bytes: totalBytes(files),
    last,
    coversUntil: confirmed.reduce(
      (until, { time }) => Math.max(until, time),
      Math.max(last.time, currentAt),
    ),
    hasGap,
    truncatedFile,
    lostThrough: marked > last.index ? marked : 0,
  };
}

function totalBytes(files: readonly StoredFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Selects contiguous log segments after the snapshot. Segments from two members may overlap. */
function contiguousSegments(
  { index, term, time }: BackupDescription,
  found: readonly StoredSegment[],
): Pick<StoredBackup, 'pieces' | 'last' | 'truncatedFile'> {
  const pieces: StoredSegment[] = [];
  let last = { index, term, time };
  for (const piece of found) {
    if (piece.first > last.index + 1) break;
    // An empty file counts as missing, so that archiving writes its entries again.
    if (piece.index <= last.index || piece.bytes === 0) continue;
    if (piece.isTruncated) return { pieces, last, truncatedFile: piece.name };
    pieces.push(piece);
    last = { index: piece.index, term: piece.term, time: piece.time };
  }
  return { pieces, last };
}

export async function noBackupsError(place: BackupTarget): Promise<OperationalError> {
  const why = (await place.absence()) || 'has no backups';
  return new OperationalError('E_BACKUP', `${place.title} ${why}`);
}

/**
 * The newest backup that starts at or before the restore point, unless an older one gets closer to
 * it. That happens without shared storage, when a member resumes archiving into its own backup.
 */
export function bestBackupFor<Backup extends StoredBackup>(
  history: readonly Backup[],
  moment: RestorePoint | null,
): Backup | undefined {
  const started = history.filter(({ about }) => isWithin(about, moment));
  const candidates = started.filter(
    ({ about }) => about.timeline === started.at(-1)!.about.timeline,
  );
  const lastIndex = Math.max(...candidates.map(({ last }) => last.index));
  const longest = candidates.filter(({ last }) => last.index === lastIndex);
  return (
    candidates.findLast(({ last }) => reaches(last, moment)) ??
    longest.findLast((backup) => extendsTo(backup, moment)) ??
    longest.at(-1)
  );
}

/** True if the backup has everything up to the restore point. The latest state has no such end. */
export function extendsTo(backup: StoredBackup, moment: RestorePoint | null): boolean {
  return reaches({ index: backup.last.index, time: backup.coversUntil }, moment);
}

export function olderBackupError(problem: string): OperationalError {
  const advice =
    'Newer writes may be there. Fix that, or add --accept-older to restore without them.';
  return new OperationalError('E_BACKUP', `${problem}\n${advice}`);
}

export function pointTooEarlyError(what: string, { index, time }: TimedIndex): OperationalError {
  const begins = `${what} begins at entry ${index} of ${isoTime(time)}`;
  return new OperationalError('E_BACKUP', `${begins}: earlier points cannot be restored`);
}

/** Groups backups by cluster, and keeps their order. Each shard is a cluster of its own. */
export function backupsByCluster(backups: readonly StoredBackup[]): StoredBackup[][] {
  const clusters = new Set(backups.map(({ about }) => about.cluster));
  return [...clusters].map((id) => backups.filter(({ about }) => about.cluster === id));
}
