// A read-only view of a log's segments with the ring's frames laid over them. After a power cut,
// acknowledged records may be only in the ring, so every reader of a data directory uses this view.
// Invariant: frames extend only the segment that they were written for, and never leave a gap.
//
// Only the running member may read its own files directly.

import { basename } from 'node:path';
import {
  type Disk,
  type FilesToRead,
  type FileToRead,
  readBytes,
} from '../../../platform/files/disk.js';
import { DiskError } from '../../../platform/files/disk-fault.js';
import { incrName } from '../manifest.js';
import { damagedRing } from '../storage-errors.js';
import { ANCHOR_BYTES, anchorCrcOf, RING_NAME } from './frame.js';
import { type FramedBytes, type RingContents, scanRing } from './scan-ring.js';

export const DETACHED_RING_WARNING =
  'The commit ring is missing or does not continue the log, as in a copy; later writes are lost';

export interface LogView extends FilesToRead {
  /** Null if the view shows the segments alone. */
  readonly overlay: RingContents | null;
  /** True if the ring has later writes that do not connect to the segments. */
  readonly isDetached: boolean;
}

/**
 * `seqs`: the segments of the log in `directory`. The ring is read before them, so the log may be
 * in use. Rejects with E_LOG_CORRUPT or DiskError.
 */
export async function openLogView(
  disk: Disk,
  directory: string,
  seqs: readonly number[],
): Promise<LogView> {
  const ringPath = `${directory}/${RING_NAME}`;
  const ring = seqs.length === 0 ? 'unused' : await readRing(disk, ringPath);
  if (ring === 'unreadable') throw damagedRing(ringPath);
  if (ring === 'unused' || seqs.every((seq) => seq > ring.segment)) return viewOf(disk, null);
  if (!seqs.includes(ring.segment)) return viewOf(disk, null, true);
  const path = `${directory}/${incrName(ring.segment)}`;
  const file = await disk.open(path, { create: false, readOnly: true });
  const { anchorOffset, anchorCrc } = ring.synced;
  const anchor = await readBytes(file, anchorOffset, ANCHOR_BYTES).finally(() => file.close());
  if (anchorCrcOf(anchor) !== anchorCrc) return viewOf(disk, null, true);
  if (extendedSize(file.size, ring.frames) >= ring.acknowledgedSize) return viewOf(disk, ring);
  if (ring.hasDamage) throw damagedRing(ringPath);
  return viewOf(disk, null, true);
}

async function readRing(disk: Disk, path: string): Promise<ReturnType<typeof scanRing>> {
  try {
    return scanRing(await disk.readFile(path));
  } catch (error) {
    if (error instanceof DiskError && error.errno === 'ENOENT') return 'unused';
    throw error;
  }
}

/** The size of a file with the frames that follow it without a gap. */
function extendedSize(fileSize: number, frames: readonly FramedBytes[]): number {
  let size = fileSize;
  for (const { offset, bytes } of frames) {
    if (offset <= size) size = Math.max(size, offset + bytes.length);
  }
  return size;
}

function viewOf(disk: Disk, overlay: RingContents | null, isDetached = false): LogView {
  const open: LogView['open'] = async (path, options) => {
    const file = await disk.open(path, options);
    // Only the name counts, because an undo copy has a hard link to the segment.
    const isFramed = overlay !== null && basename(path) === incrName(overlay.segment);
    return isFramed ? withFrames(file, overlay.frames) : file;
  };
  return { open, overlay, isDetached };
}

function withFrames(file: FileToRead, frames: readonly FramedBytes[]): FileToRead {
  const size = extendedSize(file.size, frames);
  const read = async (position: number, room: Buffer): Promise<number> => {
    const wanted = room.subarray(0, Math.max(0, size - position));
    wanted.fill(0, await file.read(position, wanted));
    for (const { offset, bytes } of frames) {
      const skipped = Math.max(0, position - offset);
      if (skipped < bytes.length) bytes.copy(wanted, offset + skipped - position, skipped);
    }
    return wanted.length;
  };
  return { size, read, close: () => file.close() };
}
