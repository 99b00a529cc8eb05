// A node's capacity is the amount of data that fits into its memory. Its disk capacity is the
// amount of external strings that fits on its volume.

import type { Disk } from '../../platform/files/disk.js';
import type { ProcessInfo } from '../../platform/process.js';
import type { Config } from '../settings/load.js';

const MB = 2 ** 20;
/** Memory that does not depend on the data: the runtime, buffers, Lua and the script reserve. */
const PROCESS_OVERHEAD_BYTES = 256 * MB;
/** The part of V8's heap limit that data cannot use: the young generation, code and the reserve. */
const HEAP_OVERHEAD_BYTES = 112 * MB;
/** The volume holds the value file, two snapshots and the log, and needs a margin. */
const VOLUME_SHARE = 1 / 5;

type MemorySettings = Pick<Config, 'memoryLimit' | 'memoryCapacity'>;
type MemoryFacts = Pick<ProcessInfo, 'totalMemory' | 'heapLimit'>;

/**
 * Data gets half of the available memory. The other half is for garbage, copy-on-write during a
 * snapshot, the tail of the log, and a snapshot from the leader, which loads beside the data.
 */
export function estimateCapacity(settings: MemorySettings, process: MemoryFacts): number {
  if (settings.memoryCapacity > 0) return settings.memoryCapacity;
  const memory = settings.memoryLimit || process.totalMemory;
  const heap = process.heapLimit ?? Number.POSITIVE_INFINITY;
  const inMemory = Math.max((memory - PROCESS_OVERHEAD_BYTES) / 2, memory / 8);
  const inHeap = Math.max(((heap - HEAP_OVERHEAD_BYTES) * 2) / 3, heap / 8);
  return Math.max(1, Math.floor(Math.min(inMemory, inHeap) / MB)) * MB;
}

/** Ignores the free space, so that a restart on a full disk cannot lower the group's limit. */
export function estimateDiskCapacity(
  { diskCapacity, dataDir }: Pick<Config, 'diskCapacity' | 'dataDir'>,
  disk: Pick<Disk, 'volumeOf'>,
): number {
  if (diskCapacity !== null) return diskCapacity;
  const { bytes, isInMemory } = disk.volumeOf(dataDir);
  // Some network file systems report a size of exabytes.
  const size = Math.min(bytes, Number.MAX_SAFE_INTEGER);
  return isInMemory ? 0 : Math.floor((VOLUME_SHARE * size) / MB) * MB;
}
