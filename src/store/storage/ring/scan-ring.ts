// Finds the frames of a ring whose bytes may be missing from their segment. They all belong to one
// segment, because a segment is synced before the next one begins.

import {
  BLOCK_SECTORS,
  decodeFrame,
  decodeSector,
  type FrameHeader,
  SECTOR_BYTES,
  type SyncPoint,
  sectorsFor,
} from './frame.js';

export interface FramedBytes {
  /** The position in the segment. */
  readonly offset: number;
  readonly bytes: Buffer;
}

export interface RingContents {
  readonly segment: number;
  readonly synced: SyncPoint;
  /** The intact frames after the sync point, in order. */
  readonly frames: readonly FramedBytes[];
  /** The segment's bytes up to here may have been acknowledged. */
  readonly acknowledgedSize: number;
  /** True if damage can explain a missing frame. */
  readonly hasDamage: boolean;
}

/** `unreadable`: damage may hide the newest frame completely. */
export function scanRing(ring: Buffer): RingContents | 'unused' | 'unreadable' {
  const length = Math.floor(ring.length / SECTOR_BYTES);
  const sectors = Array.from({ length }, (_, sector) => decodeSector(ring, sector));
  const validSectors = (first: number, count: number): FrameHeader[] =>
    sectors.slice(first, first + count).filter((header) => header !== null);
  const isTorn = ({ seq, firstSector, length }: FrameHeader): boolean =>
    validSectors(firstSector, sectorsFor(length)).some((header) => header.seq !== seq);

  const bySeq = new Map(validSectors(0, length).map((header) => [header.seq, header]));
  const headers = [...bySeq.values()].sort((a, b) => a.seq - b.seq);
  const newest = headers.at(-1);
  if (newest === undefined) return 'unreadable';
  // One older sector in the next block proves that no later frame was completed.
  const isLast = isTorn(newest) || validSectors(newest.nextSector, BLOCK_SECTORS).length > 0;
  if (!isLast) return 'unreadable';
  if (newest.seq === 0) return 'unused';

  const { segment, synced } = newest;
  const frames: FramedBytes[] = [];
  let hasDamage = sectors.includes(null);
  for (const header of headers) {
    if (header.segment !== segment || header.offset < synced.size || isTorn(header)) continue;
    const bytes = decodeFrame(ring, header);
    if (bytes === null) hasDamage = true;
    else frames.push({ offset: header.offset, bytes });
  }
  const acknowledgedSize = newest.offset + (isTorn(newest) ? 0 : newest.length);
  return { segment, synced, frames, acknowledgedSize, hasDamage };
}
