// The format version of a data directory. The log, the snapshots and the stable store share one
// number. Released formats are read (format-1.ts); a directory with another one is refused.
// Invariant: all segments and records of a log have one format, because a migration replaces the
// whole log. No checksum covers their version numbers, so a number that differs is damage.

import { OperationalError } from '../../base/errors.js';
import { type Disk, readStart } from '../../platform/files/disk.js';
import { seqOfIncr } from './manifest.js';

/** Increase it whenever an older program would misread the new format. stable-state.ts uses 5. */
export const DATA_FORMAT = 4;

/** The format of 0.1.0. Formats 2 and 3 were never released. */
export const FIRST_FORMAT = 1;

const SEGMENT_START = /^#HELIOS-SEGMENT\/([1-9][0-9]{0,5}) /;
const SEGMENT_START_BYTES = 24;
const FIRST_RECORD = /^[^\n]*\n#HELIOS\/([1-9][0-9]{0,5}) /;
/** Enough for a segment's first line and the start of its first record. */
const FIRST_RECORD_BYTES = 512;

export interface SegmentFormat {
  readonly path: string;
  /** The version in the first line. */
  readonly format: number;
  /** The rest of the log contradicts an unconfirmed version, or nothing else has that version. */
  readonly isDamaged: boolean;
}

export function isReadable(format: number): boolean {
  return format === DATA_FORMAT || format === FIRST_FORMAT;
}

/** Reads the format version from a segment's first bytes; null if Helios did not write it. */
export function formatOfSegment(bytes: Buffer): number | null {
  const match = SEGMENT_START.exec(bytes.subarray(0, SEGMENT_START_BYTES).latin1Slice());
  return match === null ? null : Number(match[1]);
}

/**
 * The formats of the segments of one log. Omits files that Helios did not write. `snapshotFormat`
 * can confirm the version of a log without records.
 */
export async function formatsOfSegments(
  disk: Disk,
  paths: readonly string[],
  snapshotFormat = 0,
): Promise<SegmentFormat[]> {
  const segments: { path: string; format: number; recordFormat: number }[] = [];
  for (const path of paths) {
    const start = await readStart(disk, path, FIRST_RECORD_BYTES);
    const format = formatOfSegment(start);
    const recordFormat = Number(FIRST_RECORD.exec(start.latin1Slice())?.[1] ?? 0);
    if (format !== null) segments.push({ path, format, recordFormat });
  }
  const seen = segments.flatMap(({ format, recordFormat }) => [format, recordFormat]);
  const logFormat = [DATA_FORMAT, FIRST_FORMAT].find((format) => seen.includes(format));
  return segments.map(({ path, format, recordFormat }) => {
    if (format === logFormat || format === recordFormat) return { path, format, isDamaged: false };
    const isRepeated = format === snapshotFormat || seen.indexOf(format) < seen.lastIndexOf(format);
    return { path, format, isDamaged: logFormat !== undefined || !isRepeated };
  });
}

/**
 * The oldest format among the log segments in `directory`; null if there are none. Rejects with
 * E_FORMAT_VERSION for an older one that was never released.
 */
export async function oldestFormatIn(disk: Disk, directory: string): Promise<number | null> {
  let oldest: number | null = null;
  if (!(await disk.exists(directory))) return oldest;
  const names = (await disk.list(directory)).filter((name) => seqOfIncr(name) !== null);
  const paths = names.map((name) => `${directory}/${name}`);
  for (const { path, format, isDamaged } of await formatsOfSegments(disk, paths)) {
    // Recovery reports the damage.
    if (isDamaged) continue;
    if (format < DATA_FORMAT && !isReadable(format)) throw unknownFormat(path, format);
    oldest = Math.min(oldest ?? format, format);
  }
  return oldest;
}

/** `what` names the file. */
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
