// One incr file of the log: its first line, and reading its records during recovery. The first line
// distinguishes our files from those of Redis and contains the node's UUID:
//   #HELIOS-SEGMENT/4 crc=1a2b3c4d seq=3 owner=0b6c...\r\n
// Recovery accepts a torn write only at the end of the last segment: the beginning of a record,
// then nothing or zeros (isTorn). Everything else is damage, including a complete last record with
// a wrong checksum, because it may have been acknowledged.

import { crc32 } from '../../platform/crypto/checksum.js';
import type { FileToRead } from '../../platform/files/disk.js';
import type { LoggedRecord, LogRecord } from '../base/log-entry.js';
import { DATA_FORMAT, formatOfSegment, isReadable, unknownFormat } from './data-format.js';
import { recordToFormat4 } from './format-1.js';
import { type LogExtent, LogTail } from './log-tail.js';
import { decodeRecord, isPayloadCut } from './record.js';
import { readWindow, type SegmentWindow, wholeSegment } from './segment-window.js';
import { foreignOwner, LogCorruptError } from './storage-errors.js';

const PREFIX = `#HELIOS-SEGMENT/${DATA_FORMAT} crc=`;
const HEADER_PATTERN =
  /^#HELIOS-SEGMENT\/[1-9]\d* crc=([0-9a-f]{8})( seq=([1-9][0-9]{0,14}) owner=([\x21-\x7e]{1,200})\r\n)/;
/** Maximum length of a segment's header line. */
export const HEADER_MAX = 300;
/** A disk writes a sector completely or not at all. */
const SECTOR_BYTES = 512;

export interface SegmentScan {
  /** Length of the valid part. The file is longer when it ends with a torn write. */
  readonly end: number;
  /** First, lowest and highest index of a record in the segment; 0 when it has none. */
  readonly firstIndex: number;
  readonly minIndex: number;
  readonly maxIndex: number;
}

/** A segment that is being scanned. */
interface ScanCursor {
  readonly path: string;
  readonly format: number;
  readonly isLast: boolean;
  readonly found: { -readonly [Field in keyof SegmentScan]: number };
}

/** `owner`: the node's UUID, printable ASCII without spaces. */
export function segmentHeader(seq: number, owner: string): Buffer {
  const covered = ` seq=${seq} owner=${owner}\r\n`;
  const crc = crc32(Buffer.from(covered, 'latin1')).toString(16).padStart(8, '0');
  return Buffer.from(`${PREFIX}${crc}${covered}`, 'latin1');
}

/** Collects the records of all segments in order. Each record extends or truncates the log. */
export class LogAssembler {
  /** UUID of the node that wrote the last segment read. */
  owner = '';
  readonly #base: number;
  readonly #expectedOwner: string | null;
  readonly #tail: LogTail;
  #lastIndex = 0;

  /**
   * `base`: index of the snapshot. Records up to it are checked, then dropped. `owner`: the node
   * that the segments must belong to; null for any. `tailBytes` limits the memory of `records`.
   */
  constructor(base: number, owner: string | null, tailBytes = Number.POSITIVE_INFINITY) {
    this.#base = base;
    this.#expectedOwner = owner;
    this.#tail = new LogTail(base, tailBytes);
  }

  /** The positions of the committed records that precede `records`. */
  get evicted(): readonly LogExtent[] {
    return this.#tail.evicted;
  }

  /** The end of the log, without gaps. */
  get records(): readonly LoggedRecord[] {
    return this.#tail.records;
  }

  /** Index expected next. */
  get next(): number {
    return Math.max(this.#lastIndex, this.#base) + 1;
  }

  /**
   * Reads one segment, and turns records of an older format into the present one. Throws
   * LogCorruptError, E_FORMAT_VERSION or E_FOREIGN_DATA.
   */
  scan(path: string, bytes: Buffer, seq: number, isLast: boolean): SegmentScan {
    const cursor = this.#beginScan(path, bytes, seq, isLast);
    this.#scanWindow(cursor, wholeSegment(bytes));
    return cursor.found;
  }

  /** Like scan(), but reads about `windowBytes` at a time. */
  async scanFile(
    path: string,
    file: FileToRead,
    seq: number,
    isLast: boolean,
    windowBytes: number,
  ): Promise<SegmentScan> {
    let window = await readWindow(file, 0, Math.max(windowBytes, HEADER_MAX));
    const cursor = this.#beginScan(path, window.bytes, seq, isLast);
    for (;;) {
      this.#scanWindow(cursor, window);
      if (window.endsFile) return cursor.found;
      window = await readWindow(file, cursor.found.end, windowBytes, window);
    }
  }

  #beginScan(path: string, start: Buffer, seq: number, isLast: boolean): ScanCursor {
    const format = formatOfSegment(start) ?? DATA_FORMAT;
    const end = this.#checkHeader(path, start, seq, format);
    return { path, format, isLast, found: { end, firstIndex: 0, minIndex: 0, maxIndex: 0 } };
  }

  #scanWindow({ path, format, isLast, found }: ScanCursor, window: SegmentWindow): void {
    const { bytes, offset, endsFile } = window;
    for (let at = found.end - offset; at < bytes.length;) {
      const decoded = decodeRecord(bytes, at, format);
      if (decoded === 'incomplete' || !('record' in decoded)) {
        // A later window completes the record, or shows whether zeros reach the end of the file.
        if (!endsFile && (decoded === 'incomplete' || bytes.at(-1) === 0)) return;
        if (endsFile && isLast && isTorn(window, at, format)) return;
        const what = decoded === 'incomplete' ? 'the record is incomplete' : decoded.corrupt;
        throw new LogCorruptError(path, found.end, this.next, what);
      }
      const { record, end } = decoded;
      this.#addRecord(path, found.end, inCurrentFormat(record, bytes.subarray(at, end), format));
      const { index } = record;
      found.firstIndex ||= index;
      if (found.minIndex === 0 || index < found.minIndex) found.minIndex = index;
      found.maxIndex = Math.max(found.maxIndex, index);
      found.end = offset + end;
      at = end;
    }
  }

  #addRecord(file: string, offset: number, item: LoggedRecord): void {
    const { index, term } = item.record;
    const first = this.#lastIndex === 0;
    if (index > (first ? this.#base : this.#lastIndex) + 1) {
      throw new LogCorruptError(file, offset, this.next, `found record ${index} instead`);
    }
    const previous = this.records[this.records.length - 1 - (this.next - index)];
    if (previous !== undefined && term < previous.record.term) {
      throw new LogCorruptError(file, offset, index, `its term ${term} is too low`);
    }
    this.#tail.add(item, file, offset);
    this.#lastIndex = index;
  }

  #checkHeader(file: string, bytes: Buffer, seq: number, format: number): number {
    if (!isReadable(format)) throw unknownFormat(file, format);
    const match = HEADER_PATTERN.exec(bytes.subarray(0, HEADER_MAX).latin1Slice()) ?? [];
    const [whole = '', crc = '', covered = '', foundSeq, owner] = match;
    const valid = Number.parseInt(crc, 16) === crc32(Buffer.from(covered, 'latin1'));
    if (!valid || Number(foundSeq) !== seq) {
      throw new LogCorruptError(file, 0, this.next, 'the first line of the file is damaged');
    }
    if (this.#expectedOwner !== null && owner !== this.#expectedOwner) {
      throw foreignOwner(file, owner!, this.#expectedOwner);
    }
    this.owner = owner!;
    return whole.length;
  }
}

export function inCurrentFormat(record: LogRecord, bytes: Buffer, format: number): LoggedRecord {
  return format === DATA_FORMAT ? { record, bytes } : recordToFormat4(record);
}

/**
 * Whether the bytes from `at` are a torn write: the beginning of a record, then nothing, or zeros
 * where the file was extended but its data was not written. Disks write whole sectors, so the zeros
 * start at the record or not after the start of the last sector. Fewer zeros are damage, since a
 * record never ends with a zero byte. A value may have zeros anywhere.
 */
function isTorn({ bytes, offset }: SegmentWindow, at: number, format: number): boolean {
  if (isPayloadCut(bytes, at, format)) return true;
  let end = bytes.length;
  while (end > at && bytes[end - 1] === 0) end--;
  if (end === at) return true;
  if (decodeRecord(bytes.subarray(0, end), at, format) !== 'incomplete') return false;
  const last = bytes.length - 1;
  return end > last || end <= last - ((offset + last) % SECTOR_BYTES);
}
