// Reads the records of a single segment, without checking that they continue the log.

import type { LogRecord } from '../../base/log-entry.js';
import { DATA_FORMAT, formatOfSegment, isReadable, unknownFormat } from './data-format.js';
import { recordToFormat4 } from './format-1.js';
import { decodeRecord } from './record.js';
import { LogCorruptError } from './storage-errors.js';

const LINE_FEED = 10;

/** Stops at a torn write. Throws E_FORMAT_VERSION or LogCorruptError. */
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
