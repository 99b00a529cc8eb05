// Reads the files of a log that a manifest lists: the position of the snapshot and the records
// after it. Changes nothing on disk.

import { OperationalError } from '../../base/errors.js';
import type { LogRecord } from '../../base/log-entry.js';
import { type Disk, readStart } from '../../platform/disk.js';
import { DATA_FORMAT, formatOfSegment, isReadable, unknownFormat } from './data-format.js';
import { recordToFormat4 } from './format-1.js';
import type { SegmentState, SnapshotFile } from './log-store.js';
import type { Manifest } from './manifest.js';
import { readAux } from './rdb/aux-fields.js';
import { decodeRecord } from './record.js';
import { HEADER_MAX, LogAssembler, type RecoveredRecord } from './segment.js';
import { LogCorruptError } from './storage-errors.js';

const LINE_FEED = 10;

/** A torn write at the end. A crash or the copying of the file interrupted it. */
export interface TornWrite {
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
}

export interface LogContents {
  readonly snapshot: SnapshotFile | null;
  readonly segments: SegmentState[];
  /** All records after the snapshot, without gaps. */
  readonly records: readonly RecoveredRecord[];
  /** Index of the last record, or of the snapshot. */
  readonly lastIndex: number;
  readonly cut: TornWrite | null;
  /** UUID of the node that wrote it; empty without a segment. */
  readonly owner: string;
}

/**
 * Records of an older format are turned into the present one. `owner`: the UUID of the node that
 * the log must belong to; null for any. Rejects with LogCorruptError, E_RDB for a damaged snapshot
 * header, E_FORMAT_VERSION, E_FOREIGN_DATA or DiskError.
 */
export async function readLog(
  disk: Disk,
  aof: string,
  { base, incr }: Pick<Manifest, 'base' | 'incr'>,
  owner: string | null,
): Promise<LogContents> {
  const snapshot = base === null ? null : await readSnapshotInfo(disk, `${aof}/${base.name}`);
  const assembler = new LogAssembler(snapshot?.index ?? 0, owner);
  const segments: SegmentState[] = [];
  const lastSeq = await lastNonEmptySeq(disk, aof, incr);
  let cut: TornWrite | null = null;
  for (const { name, seq } of incr) {
    const path = `${aof}/${name}`;
    const bytes = await disk.readFile(path);
    const { end, ...indexes } = assembler.scan(path, bytes, seq, seq >= lastSeq);
    segments.push({ seq, ...indexes, bytes: end });
    if (end < bytes.length) cut = { file: path, offset: end, bytes: bytes.length - end };
  }
  const { records, next, owner: writer } = assembler;
  return { snapshot, segments, records, lastIndex: next - 1, cut, owner: writer };
}

/** The last segment with records. An empty spare segment may follow it. */
async function lastNonEmptySeq(disk: Disk, aof: string, incr: Manifest['incr']): Promise<number> {
  for (const { name, seq } of [...incr].reverse()) {
    if (!(await isWithoutRecords(disk, `${aof}/${name}`))) return seq;
  }
  return 0;
}

/** Without a complete first line, no record was written. */
export async function isWithoutRecords(disk: Disk, path: string): Promise<boolean> {
  const bytes = await readStart(disk, path, HEADER_MAX + 1);
  const firstLine = bytes.indexOf(LINE_FEED);
  return firstLine < 0 ? bytes.length <= HEADER_MAX : bytes.length === firstLine + 1;
}

async function readSnapshotInfo(disk: Disk, path: string): Promise<SnapshotFile> {
  const { aux, bytes } = await readAux(disk, path);
  const index = Number(aux.get('helios-index'));
  const term = Number(aux.get('helios-term'));
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(term) || index < 0 || term < 0) {
    throw new OperationalError('E_RDB', `${path} has no valid log index and term.`);
  }
  return { index, term, path, bytes };
}

/** Reads one segment up to any torn write. Throws E_FORMAT_VERSION or LogCorruptError. */
export function* recordsIn(file: string, bytes: Buffer): Generator<LogRecord> {
  const format = formatOfSegment(bytes) ?? DATA_FORMAT;
  if (!isReadable(format)) throw unknownFormat(file, format);
  let next = 0;
  for (let at = bytes.indexOf(LINE_FEED) + 1; at < bytes.length; ) {
    const found = decodeRecord(bytes, at, format);
    // An unfinished write can leave zeros where the file was extended.
    if (found === 'incomplete' || bytes[at] === 0) return;
    if (!('record' in found)) throw new LogCorruptError(file, at, next, found.corrupt);
    const { record } = found;
    yield format === DATA_FORMAT ? record : recordToFormat4(record).record;
    at = found.end;
    next = record.index + 1;
  }
}
