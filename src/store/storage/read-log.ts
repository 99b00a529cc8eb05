// Reads the files of a log that a manifest lists: the position of the snapshot and the records
// after it. Changes nothing on disk. The whole log is validated first, but only its tail stays in
// memory (log-tail.ts); earlier records are streamed from disk during replay.

import { OperationalError } from '../../base/errors.js';
import { type Disk, type FilesToRead, readBytes, readStart } from '../../platform/files/disk.js';
import type { LoggedRecord } from '../base/log-entry.js';
import {
  DATA_FORMAT,
  formatOfSegment,
  formatsOfSegments,
  isReadable,
  unknownFormat,
} from './data-format.js';
import type { SegmentState, SnapshotFile } from './log-store.js';
import { type LogExtent, UNAPPLIED_BYTES_MAX } from './log-tail.js';
import type { Manifest } from './manifest.js';
import { readAux } from './rdb/aux-fields.js';
import { decodeRecord } from './record.js';
import { type LogView, openLogView } from './ring/log-view.js';
import { HEADER_MAX, inCurrentFormat, LogAssembler } from './segment.js';
import {
  readWindow,
  SEGMENT_WINDOW_BYTES,
  type SegmentWindow,
  wholeSegment,
} from './segment-window.js';
import { LogCorruptError } from './storage-errors.js';

const LINE_FEED = 10;

/** A torn write at the end. A crash or the copying of the file interrupted it. */
export interface TornWrite {
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
}

export type RecordBatches =
  AsyncIterable<readonly LoggedRecord[]> | Iterable<readonly LoggedRecord[]>;

/** The records after the snapshot, without gaps. */
export interface StreamedLog {
  /** Streams the records that precede `records` from disk. They are all committed. */
  readonly readPrefix: () => RecordBatches;
  /** The tail of the log. Empty only if there is no record after the snapshot. */
  readonly records: readonly LoggedRecord[];
}

export interface LogContents extends StreamedLog {
  readonly snapshot: SnapshotFile | null;
  readonly segments: SegmentState[];
  /** Index of the last record, or of the snapshot. */
  readonly lastIndex: number;
  readonly cut: TornWrite | null;
  /** UUID of the node that wrote it; empty without a segment. */
  readonly owner: string;
  readonly view: LogView;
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
  tailBytes = UNAPPLIED_BYTES_MAX,
  sharedView?: LogView,
): Promise<LogContents> {
  const seqs = incr.map(({ seq }) => seq);
  const view = sharedView ?? (await openLogView(disk, aof, seqs));
  const header = base === null ? null : await readSnapshotHeader(disk, `${aof}/${base.name}`);
  const snapshot = header?.snapshot ?? null;
  const assembler = new LogAssembler(snapshot?.index ?? 0, owner, tailBytes);
  const windowBytes = Math.min(SEGMENT_WINDOW_BYTES, tailBytes);
  const segments: SegmentState[] = [];
  const lastSeq = await lastNonEmptySeq(disk, aof, incr);
  const paths = incr.map(({ name }) => `${aof}/${name}`);
  const formats = await formatsOfSegments(disk, paths, header?.format);
  const damaged = formats.find(({ isDamaged }) => isDamaged);
  let cut: TornWrite | null = null;
  for (const { name, seq } of incr) {
    const path = `${aof}/${name}`;
    if (path === damaged?.path) {
      throw new LogCorruptError(path, 0, assembler.next, 'its format version is damaged');
    }
    const file = await view.open(path, { create: false, readOnly: true });
    const { size } = file;
    const { end, ...indexes } = await assembler
      .scanFile(path, file, seq, seq >= lastSeq, windowBytes)
      .finally(() => file.close());
    if (seq === view.overlay?.segment && end < Math.min(size, view.overlay.acknowledgedSize)) {
      throw new LogCorruptError(path, end, assembler.next, 'its copy in the ring is damaged too');
    }
    segments.push({ seq, ...indexes, bytes: end });
    if (end < size) cut = { file: path, offset: end, bytes: size - end };
  }
  const { records, evicted, next, owner: writer } = assembler;
  const readPrefix = (): RecordBatches => readExtents(view, evicted, windowBytes);
  return { snapshot, segments, readPrefix, records, lastIndex: next - 1, cut, owner: writer, view };
}

/** Streams all records after the snapshot. */
export async function* allRecords(log: StreamedLog): AsyncGenerator<readonly LoggedRecord[]> {
  yield* log.readPrefix();
  yield log.records;
}

async function* readExtents(
  view: FilesToRead,
  extents: readonly LogExtent[],
  windowBytes: number,
): AsyncGenerator<readonly LoggedRecord[]> {
  for (const extent of extents) {
    const { path, offset, first, last } = extent;
    let next = first;
    for await (const batch of readSegment(view, path, extent, windowBytes)) {
      if (batch.some(({ record }, at) => record.index !== next + at)) break;
      yield batch;
      next += batch.length;
    }
    if (next <= last)
      throw new LogCorruptError(path, offset, next, 'the file changed while it was read');
  }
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

async function readSnapshotHeader(
  disk: Disk,
  path: string,
): Promise<{ snapshot: SnapshotFile; format: number }> {
  const { aux, bytes } = await readAux(disk, path);
  const index = Number(aux.get('helios-index'));
  const term = Number(aux.get('helios-term'));
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(term) || index < 0 || term < 0) {
    throw new OperationalError('E_RDB', `${path} has no valid log index and term.`);
  }
  return { snapshot: { index, term, path, bytes }, format: Number(aux.get('helios-format')) };
}

/** Decodes one segment up to any torn write. Throws E_FORMAT_VERSION or LogCorruptError. */
export function recordsIn(path: string, bytes: Buffer): readonly LoggedRecord[] {
  return new SegmentDecoder(path, bytes).decode(wholeSegment(bytes));
}

/** Like recordsIn(), but streams the file, or only one extent of it. See openLogView. */
export async function* readSegment(
  view: FilesToRead,
  path: string,
  extent?: LogExtent,
  windowBytes = SEGMENT_WINDOW_BYTES,
): AsyncGenerator<readonly LoggedRecord[]> {
  const file = await view.open(path, { create: false, readOnly: true });
  try {
    const decoder = new SegmentDecoder(path, await readBytes(file, 0, HEADER_MAX), extent);
    let window: SegmentWindow | undefined;
    while (!decoder.isDone) {
      window = await readWindow(file, decoder.offset, windowBytes, window);
      yield decoder.decode(window);
    }
  } finally {
    await file.close();
  }
}

class SegmentDecoder {
  /** The position of the next record. */
  offset: number;
  isDone = false;
  readonly #path: string;
  readonly #format: number;
  readonly #lastIndex: number;
  #nextIndex: number;

  /** `start` contains the segment's first line. */
  constructor(path: string, start: Buffer, extent?: LogExtent) {
    this.offset = extent?.offset ?? start.indexOf(LINE_FEED) + 1;
    this.#nextIndex = extent?.first ?? 0;
    this.#lastIndex = extent?.last ?? Number.POSITIVE_INFINITY;
    this.#path = path;
    this.#format = formatOfSegment(start) ?? DATA_FORMAT;
    if (!isReadable(this.#format)) throw unknownFormat(path, this.#format);
  }

  decode({ bytes, offset, endsFile }: SegmentWindow): LoggedRecord[] {
    const records: LoggedRecord[] = [];
    let at = this.offset - offset;
    // An unfinished write can leave zeros where the file was extended.
    while (at < bytes.length && bytes[at] !== 0 && this.#nextIndex <= this.#lastIndex) {
      const found = decodeRecord(bytes, at, this.#format);
      if (found === 'incomplete') break;
      if (!('record' in found)) {
        throw new LogCorruptError(this.#path, offset + at, this.#nextIndex, found.corrupt);
      }
      records.push(inCurrentFormat(found.record, bytes.subarray(at, found.end), this.#format));
      this.#nextIndex = found.record.index + 1;
      at = found.end;
    }
    this.offset = offset + at;
    this.isDone = endsFile || bytes[at] === 0 || this.#nextIndex > this.#lastIndex;
    return records;
  }
}
