// The format version of a data directory. The log, the snapshots and the stable store share one
// number. Released formats are read (format-1.ts); a directory with another one is refused.

import { OperationalError } from '../../base/errors.js';
import { type Disk, readStart } from '../../platform/disk.js';
import { seqOfIncr } from './manifest.js';

/** Increase it whenever an older program would misread the new format. */
export const DATA_FORMAT = 4;

/** The format of 0.1.0. Formats 2 and 3 were never released. */
export const FIRST_FORMAT = 1;

const SEGMENT_START = /^#HELIOS-SEGMENT\/([1-9][0-9]{0,5}) /;
const SEGMENT_START_BYTES = 24;

export function isReadable(format: number): boolean {
  return format === DATA_FORMAT || format === FIRST_FORMAT;
}

/** Reads the format version from a segment's first bytes; null if Helios did not write it. */
export function formatOfSegment(bytes: Buffer): number | null {
  const match = SEGMENT_START.exec(bytes.subarray(0, SEGMENT_START_BYTES).latin1Slice());
  return match === null ? null : Number(match[1]);
}

/**
 * The oldest format among the log segments in `directory`; null if there are none. Rejects with
 * E_FORMAT_VERSION for an older one that was never released.
 */
export async function oldestFormatIn(disk: Disk, directory: string): Promise<number | null> {
  let oldest: number | null = null;
  if (!(await disk.exists(directory))) return oldest;
  for (const name of await disk.list(directory)) {
    if (seqOfIncr(name) === null) continue;
    const path = `${directory}/${name}`;
    const format = formatOfSegment(await readStart(disk, path, SEGMENT_START_BYTES));
    if (format === null) continue;
    if (format < DATA_FORMAT && !isReadable(format)) throw unknownFormat(path, format);
    oldest = Math.min(oldest ?? format, format);
  }
  return oldest;
}

/** `what`: a file, or an offset in a file. */
export function unknownFormat(what: string, found: number): OperationalError {
  const advice =
    found > DATA_FORMAT
      ? 'Start the version of the program that wrote it, or a newer one.'
      : 'Nothing was changed. Start the version of the program that wrote it. To move the data ' +
        'here, send SAVE to that program, copy its newest *.base.rdb to dump.rdb in an empty ' +
        'data_dir, and start this program there without peers.';
  return new OperationalError(
    'E_FORMAT_VERSION',
    `${what} has format version ${found}; this program reads version ${DATA_FORMAT}. ${advice}`,
  );
}
