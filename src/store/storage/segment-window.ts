// Reads a log segment one window at a time, so that memory does not depend on the segment's size.

import { type FileToRead, readBytes } from '../../platform/files/disk.js';

/** Reads are large because each costs an event loop turn, which is slow under load. */
export const SEGMENT_WINDOW_BYTES = 4 * 2 ** 20;

export interface SegmentWindow {
  readonly bytes: Buffer;
  /** The position of `bytes` in the file. */
  readonly offset: number;
  readonly endsFile: boolean;
}

export function wholeSegment(bytes: Buffer): SegmentWindow {
  return { bytes, offset: 0, endsFile: true };
}

/** If `previous` ended inside the record at `offset`, the window grows so that the record fits. */
export async function readWindow(
  file: FileToRead,
  offset: number,
  windowBytes: number,
  previous?: SegmentWindow,
): Promise<SegmentWindow> {
  const unused = previous === undefined ? 0 : previous.offset + previous.bytes.length - offset;
  const left = Math.max(0, file.size - offset);
  const length = Math.min(left, Math.max(windowBytes, 2 * unused));
  const bytes = await readBytes(file, offset, length);
  return { bytes, offset, endsFile: length === left || bytes.length < length };
}
