// One incr file of the log: its first line, and reading its records during recovery. The first line
// distinguishes our files from those of Redis and contains the node's UUID:
//   #HELIOS-SEGMENT/4 crc=1a2b3c4d seq=3 owner=0b6c...\r\n
// Recovery accepts a torn write only at the end of the last segment: the beginning of a record,
// then nothing or zeros (isTorn). Everything else is damage, including a complete last record with
// a wrong checksum, because it may have been acknowledged.

import type { LogRecord } from '../../base/log-entry.js';
import { crc32 } from '../../platform/checksum.js';
import { DATA_FORMAT, formatOfSegment, isReadable, unknownFormat } from './data-format.js';
import { recordToFormat4 } from './format-1.js';
import { decodeRecord, isPayloadCut } from './record.js';
import { foreignOwner, LogCorruptError } from './storage-errors.js';

const PREFIX = `#HELIOS-SEGMENT/${DATA_FORMAT} crc=`;
const HEADER_PATTERN =
  /^#HELIOS-SEGMENT\/[1-9]\d* crc=([0-9a-f]{8})( seq=([1-9][0-9]{0,14}) owner=([\x21-\x7e]{1,200})\r\n)/;
/** Maximum length of a segment's header line. */
export const HEADER_MAX = 300;
/** A disk writes a sector completely or not at all. */
const SECTOR_BYTES = 512;

export interface RecoveredRecord {
  readonly record: LogRecord;
  /** The complete record as encoded; record.payload is a view into it. */
  readonly bytes: Buffer;
}

export interface SegmentScan {
  /** Length of the valid part. The file is longer when it ends with a torn write. */
  readonly end: number;
  /** First, lowest and highest index of a record in the segment; 0 when it has none. */
  readonly firstIndex: number;
  readonly minIndex: number;
  readonly maxIndex: number;
}

/** `owner`: the node's UUID, printable ASCII without spaces. */
export function segmentHeader(seq: number, owner: string): Buffer {
  const covered = ` seq=${seq} owner=${owner}\r\n`;
  const crc = crc32(Buffer.from(covered, 'latin1')).toString(16).padStart(8, '0');
  return Buffer.from(`${PREFIX}${crc}${covered}`, 'latin1');
}

/** Collects the records of all segments in order. Each record extends or truncates the log. */
export class LogAssembler {
  /** All records after the snapshot, without gaps. */
  readonly records: RecoveredRecord[] = [];
  /** UUID of the node that wrote the last segment read. */
  owner = '';
  readonly #base: number;
  readonly #expectedOwner: string | null;
  #lastIndex = 0;
  #lastTerm = 0;

  /**
   * `base`: index of the snapshot. Records up to it are checked, then dropped. `owner`: the node
   * that the segments must belong to; null for any.
   */
  constructor(base: number, owner: string | null) {
    this.#base = base;
    this.#expectedOwner = owner;
  }

  /** Index expected next. */
  get next(): number {
    return Math.max(this.#lastIndex, this.#base) + 1;
  }

  /**
   * Reads one segment, and turns records of an older format into the present one. Throws
   * LogCorruptError, E_FORMAT_VERSION or E_FOREIGN_DATA.
   */
  scan(file: string, bytes: Buffer, seq: number, isLast: boolean): SegmentScan {
    const format = formatOfSegment(bytes) ?? DATA_FORMAT;
    let at = this.#checkHeader(file, bytes, seq, format);
    let firstIndex = 0;
    let minIndex = 0;
    let maxIndex = 0;
    while (at < bytes.length) {
      const found = decodeRecord(bytes, at, format);
      if (found === 'incomplete' || !('record' in found)) {
        if (isLast && isTorn(bytes, at, format)) break;
        throw this.#decodeError(file, at, found);
      }
      const { record, end } = found;
      const isPresent = format === DATA_FORMAT;
      const item = isPresent ? { record, bytes: bytes.subarray(at, end) } : recordToFormat4(record);
      this.#addRecord(file, at, item);
      const { index } = found.record;
      firstIndex ||= index;
      if (minIndex === 0 || index < minIndex) minIndex = index;
      maxIndex = Math.max(maxIndex, index);
      at = found.end;
    }
    return { end: at, firstIndex, minIndex, maxIndex };
  }

  #addRecord(file: string, offset: number, item: RecoveredRecord): void {
    const { index, term } = item.record;
    const first = this.#lastIndex === 0;
    if (index > (first ? this.#base : this.#lastIndex) + 1) {
      throw new LogCorruptError(file, offset, this.next, `found record ${index} instead`);
    }
    if (index <= this.#base) {
      this.records.length = 0;
    } else {
      this.records.length = index - this.#base - 1;
      this.#lastTerm = this.records.at(-1)?.record.term ?? 0;
      if (term < this.#lastTerm) {
        throw new LogCorruptError(file, offset, index, `its term ${term} is too low`);
      }
      this.records.push(item);
    }
    this.#lastIndex = index;
  }

  #decodeError(file: string, offset: number, found: ReturnType<typeof decodeRecord>): Error {
    if (found === 'incomplete' || 'record' in found) {
      return new LogCorruptError(file, offset, this.next, 'the record is incomplete');
    }
    if (found.version !== 0) {
      return unknownFormat(`${file} at offset ${offset}`, found.version);
    }
    return new LogCorruptError(file, offset, this.next, found.corrupt);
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

/**
 * Whether the bytes from `at` are a torn write: the beginning of a record, then nothing, or zeros
 * where the file was extended but its data was not written. Disks write whole sectors, so the zeros
 * start at the record or not after the start of the last sector. Fewer zeros are damage, since a
 * record never ends with a zero byte. A value may have zeros anywhere.
 */
function isTorn(bytes: Buffer, at: number, format: number): boolean {
  if (isPayloadCut(bytes, at, format)) return true;
  let end = bytes.length;
  while (end > at && bytes[end - 1] === 0) end--;
  if (end === at) return true;
  if (decodeRecord(bytes.subarray(0, end), at, format) !== 'incomplete') return false;
  const last = bytes.length - 1;
  return end > last || end <= last - (last % SECTOR_BYTES);
}
