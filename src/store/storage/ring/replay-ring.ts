// Copies the ring's validated frames into their segment. If power fails meanwhile, the ring still
// has them, so recovery can start again.

import { type Disk, type DiskFile, syncFile } from '../../../platform/files/disk.js';
import { incrName } from '../manifest.js';
import { RING_NAME } from './frame.js';
import type { RingContents } from './scan-ring.js';

export async function replayRing(
  disk: Disk,
  directory: string,
  overlay: RingContents,
): Promise<void> {
  const ringPath = `${directory}/${RING_NAME}`;
  // After a crash of the process, the last frame may exist only in the page cache.
  await changeDurably(disk, ringPath, () => {});
  // Equal bytes are written too: after a failed sync, the page cache has what the disk lacks.
  await changeDurably(disk, `${directory}/${incrName(overlay.segment)}`, (segment) => {
    for (const { offset, bytes } of overlay.frames) segment.overwrite(offset, bytes);
  });
}

async function changeDurably(
  disk: Disk,
  path: string,
  change: (file: DiskFile) => void,
): Promise<void> {
  const file = await disk.open(path, { create: false, inPlace: true });
  try {
    change(file);
    await syncFile(file);
  } finally {
    await file.close();
  }
}
