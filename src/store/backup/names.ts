// File and folder names in a backup target:
//
//   2026-12-24T071000Z-3fa9c1/            one backup: start time and a random suffix
//     snapshot.rdb                        the state at one entry of the log
//     log-1001-1730-5-1766560200123.aof   first index, last index, last term, last time
//     backup.json                         written last: without it the backup is not complete
//
// Log archiving may add more segments later, each with an empty file whose name records its size:
//
//     size-1731-1800-5120                 first index, last index, bytes
//
// The last entry may be old. Another empty file then shows until when there was no later one:
//
//     current-1800-1766560260000          last index, time
//
// In an encrypted backup, the names of the snapshot and the segments end in `.age`.

import { isoTime, parseIsoTime } from '../../platform/time/iso-time.js';
import type { LogPosition, TimedIndex } from './moment.js';
import type { StoredFile } from './target.js';

export const SNAPSHOT = 'snapshot.rdb';
export const DESCRIPTION = 'backup.json';
export const ENCRYPTED_SUFFIX = '.age';

const BACKUP_NAME_PATTERN = /^\d{4}-\d\d-\d\dT\d{6}Z-[0-9a-f]{6}$/;
const SEGMENT_FILE_PATTERN = /^log-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})\.aof(?:\.age)?$/;
const SIZE_MARKER_PATTERN = /^size-(\d{1,16}-\d{1,16})-(\d{1,16})$/;
const CURRENT_MARKER_PATTERN = /^current-(\d{1,16})-(\d{1,16})$/;

/** Entries `first` to `index`. `term` and `time` (Unix ms) are those of the last entry. */
export interface SegmentRange extends LogPosition {
  readonly first: number;
  readonly time: number;
}

export interface StoredSegment extends SegmentRange, StoredFile {
  /** The file is shorter than its size marker says. Versions before 0.9.0 write no markers. */
  readonly isTruncated: boolean;
}

/** `now` is Unix time in ms. `random` must have three bytes. */
export function backupName(now: number, random: Buffer): string {
  const time = isoTime(now).replace(/\..*/, '').replaceAll(':', '');
  const [date, clock] = time.split('T');
  return `${date}T${clock}Z-${random.toString('hex')}`;
}

/** When the backup with this name began, as Unix time in ms. */
export function startOf(name: string): number {
  return parseIsoTime(name.replace(/T(\d\d)(\d\d)(\d\d)Z.*/, 'T$1:$2:$3Z'));
}

export function isBackupName(name: string): boolean {
  return BACKUP_NAME_PATTERN.test(name);
}

export function isBackupFile(name: string): boolean {
  const isSnapshot = name === SNAPSHOT || name === SNAPSHOT + ENCRYPTED_SUFFIX;
  return isSnapshot || name === DESCRIPTION || SEGMENT_FILE_PATTERN.test(name) || isMarker(name);
}

/** True for an empty file whose name is its content. */
export function isMarker(name: string): boolean {
  return SIZE_MARKER_PATTERN.test(name) || CURRENT_MARKER_PATTERN.test(name);
}

/** Records that every write acknowledged before `time` has at most this index. */
export function currentMarkerName({ index, time }: TimedIndex): string {
  return `current-${index}-${Math.floor(time)}`;
}

export function parseCurrentMarkers(files: readonly StoredFile[]): readonly TimedIndex[] {
  return files.flatMap(({ name }) => {
    const [, index, time] = CURRENT_MARKER_PATTERN.exec(name) ?? [];
    return index === undefined ? [] : [{ index: Number(index), time: Number(time) }];
  });
}

/** The segment's own name cannot contain the size, because released versions would ignore it. */
export function sizeMarkerName({ first, index }: SegmentRange, bytes: number): string {
  return `size-${first}-${index}-${bytes}`;
}

/** Maps `FIRST-LAST` to bytes. If two members wrote that segment, either file may have stayed. */
function parseSizeMarkers(files: readonly StoredFile[]): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  for (const { name } of files) {
    const [, range, bytes] = SIZE_MARKER_PATTERN.exec(name) ?? [];
    if (range === undefined) continue;
    sizes.set(range, Math.min(Number(bytes), sizes.get(range) ?? Number.POSITIVE_INFINITY));
  }
  return sizes;
}

/**
 * The last entry that the markers prove to have been archived. A marker precedes its own segment,
 * so it proves only the entries before that segment.
 */
export function lastMarkedIndex(files: readonly StoredFile[]): number {
  const starts = [...parseSizeMarkers(files).keys()].map((range) => Number.parseInt(range, 10));
  return starts.reduce((last, first) => Math.max(last, first - 1), 0);
}

/** The name of a snapshot or segment in a backup with these public keys. */
export function storedName(name: string, recipients: readonly string[] = []): string {
  return recipients.length === 0 ? name : name + ENCRYPTED_SUFFIX;
}

export function segmentFileName({ first, index, term, time }: SegmentRange): string {
  return `log-${first}-${index}-${term}-${Math.floor(time)}.aof`;
}

/** Returns the log segments among `files`, sorted by index. */
export function parseSegmentFiles(files: readonly StoredFile[]): readonly StoredSegment[] {
  const sizes = parseSizeMarkers(files);
  const pieces = files.flatMap((file) => {
    const numbers = SEGMENT_FILE_PATTERN.exec(file.name)?.slice(1).map(Number);
    if (numbers === undefined) return [];
    const [first = 0, index = 0, term = 0, time = 0] = numbers;
    const isTruncated = file.bytes < (sizes.get(`${first}-${index}`) ?? 0);
    return [{ ...file, first, index, term, time, isTruncated }];
  });
  return pieces.sort((a, b) => a.first - b.first || a.index - b.index);
}
