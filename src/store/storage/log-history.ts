// Reads committed records back from segments on disk, for a member that needs entries older than
// those kept in memory. Works on one file at a time: scans it once for the positions of its
// records, skipping truncated ones, then reads what is asked for. Never changes a file. After an
// error about a missing or damaged file the reader cannot be used again.

import { OperationalError } from '../../base/errors.js';
import { type Disk, type DiskFile, readBytes } from '../../platform/files/disk.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Pacer } from '../platform/pacer.js';
import { decodeRecord } from './record.js';
import { readWindow, SEGMENT_WINDOW_BYTES } from './segment-window.js';

/** A closed segment, or the written part of the current one. */
export interface HistoryFile {
  readonly path: string;
  /** Lowest and highest index written in it; 0 for none. */
  readonly minIndex: number;
  readonly maxIndex: number;
  readonly bytes: number;
}

const LINE_FEED = 10;

/** Positions of the records in a file, without those truncated by later records. */
interface RecordOffsets {
  readonly file: DiskFile;
  readonly path: string;
  readonly first: number;
  readonly starts: readonly number[];
  readonly ends: readonly number[];
}

export class HistoryReader {
  readonly #disk: Disk;
  readonly #listFiles: () => readonly HistoryFile[];
  /** Oldest first. Listed again when an index is not found. */
  #files: readonly HistoryFile[];
  readonly #pacer: Pacer;
  #cachedScan: RecordOffsets | null = null;

  constructor(disk: Disk, list: () => readonly HistoryFile[], pacer: Pacer) {
    this.#disk = disk;
    this.#listFiles = list;
    this.#files = list();
    this.#pacer = pacer;
  }

  /** Total size of the files from record `index` on; null if no file contains it. */
  bytesFrom(index: number): number | null {
    const at = this.#fileIndexOf(index);
    if (at < 0) return null;
    return this.#files.slice(at).reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The term of the record at `index`; null when it is not on disk. */
  async termAt(index: number): Promise<number | null> {
    const [record] = await this.read(index, index, 0);
    return record?.record.term ?? null;
  }

  /**
   * Reads records [from, through] of one file, at least one and about `maxBytes`. Returns none when
   * `from` is not on disk. Rejects with E_LOG_HISTORY or DiskError.
   */
  async read(from: number, through: number, maxBytes: number): Promise<LoggedRecord[]> {
    if (from > through) return [];
    const records = await this.#read(from, through, maxBytes);
    if (records.length > 0) return records;
    // The log may have grown since the files were listed.
    await this.close();
    this.#files = this.#listFiles();
    return this.#read(from, through, maxBytes);
  }

  async #read(from: number, through: number, maxBytes: number): Promise<LoggedRecord[]> {
    const fileAt = this.#fileIndexOf(from);
    if (fileAt < 0) return [];
    const scan = await this.#scanFile(this.#files[fileAt]!);
    const { first, starts, ends, path } = scan;
    const begin = starts[from - first];
    if (begin === undefined) return [];
    let last = from;
    const isNext = (index: number): boolean =>
      index <= through &&
      this.#fileIndexOf(index) === fileAt &&
      starts[index - first] !== undefined;
    while (ends[last - first]! - begin < maxBytes && isNext(last + 1)) last++;
    // The range may also contain truncated records.
    const raw = await readBytes(scan.file, begin, ends[last - first]! - begin);
    const records: LoggedRecord[] = [];
    for (let index = from; index <= last; index++) {
      const start = starts[index - first]!;
      const found = decodeRecord(raw, start - begin);
      if (found === 'incomplete' || !('record' in found) || found.record.index !== index) {
        throw unreadableError(path, start);
      }
      records.push({ record: found.record, bytes: raw.subarray(start - begin, found.end) });
      if (this.#pacer.due) await this.#pacer.rest();
    }
    return records;
  }

  async close(): Promise<void> {
    const scan = this.#cachedScan;
    this.#cachedScan = null;
    await scan?.file.close();
  }

  /** Searches the newest file first, because later records replace earlier ones. */
  #fileIndexOf(index: number): number {
    for (let at = this.#files.length - 1; at >= 0; at--) {
      const { minIndex, maxIndex } = this.#files[at]!;
      if (minIndex > 0 && minIndex <= index) return index <= maxIndex ? at : -1;
    }
    return -1;
  }

  async #scanFile(wanted: HistoryFile): Promise<RecordOffsets> {
    if (this.#cachedScan?.path === wanted.path) return this.#cachedScan;
    await this.close();
    const file = await this.#disk.open(wanted.path, { create: false });
    this.#cachedScan = { file, path: wanted.path, first: wanted.minIndex, starts: [], ends: [] };
    const starts: number[] = [];
    const ends: number[] = [];
    let window = await readWindow(file, 0, SEGMENT_WINDOW_BYTES);
    this.#pacer.begin();
    let offset = window.bytes.indexOf(LINE_FEED) + 1;
    for (;;) {
      if (this.#pacer.due) await this.#pacer.rest();
      const found = decodeRecord(window.bytes, offset - window.offset);
      if (found === 'incomplete') {
        if (window.endsFile) break;
        window = await readWindow(file, offset, SEGMENT_WINDOW_BYTES, window);
        this.#pacer.begin();
        continue;
      }
      if (!('record' in found)) throw unreadableError(wanted.path, offset);
      const start = offset;
      offset = window.offset + found.end;
      const at = found.record.index - wanted.minIndex;
      // The record with the lowest index truncates all records written before it.
      if (starts.length === 0 && at > 0) continue;
      if (at < 0 || at > starts.length) throw unreadableError(wanted.path, start);
      starts.length = at;
      ends.length = at;
      starts.push(start);
      ends.push(offset);
    }
    this.#cachedScan = { file, path: wanted.path, first: wanted.minIndex, starts, ends };
    return this.#cachedScan;
  }
}

function unreadableError(path: string, offset: number): OperationalError {
  return new OperationalError(
    'E_LOG_HISTORY',
    `${path} cannot be read back at offset ${offset}; members that need it are sent a snapshot`,
  );
}
