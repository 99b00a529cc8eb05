// Gives a keyspace its value file, before anything is loaded into it.

import { dirname, resolve } from 'node:path';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Platform } from '../platform/platform.js';
import type { Config } from '../settings/load.js';
import type { DiskSpace } from '../storage/disk-space.js';
import { ValueFile } from '../storage/value-file.js';
import { estimateCapacity, estimateDiskCapacity } from './capacity.js';

const BUFFER_BYTES_MAX = 16 * 2 ** 20;
const BUFFER_SHARE_MAX = 1 / 16;
/** A full store is slightly over its capacity, and must still fit into memory. */
const CAPACITY_MARGIN = 9 / 8;
/** A temporary file leaves this much space to other programs. */
const FREE_BYTES_MIN = 64 * 2 ** 20;

export interface MemberValueOptions {
  readonly config: Config;
  readonly platform: Platform;
  /** Overrides the limits that follow from the memory capacity. */
  readonly valueMemory?: ValueMemory | undefined;
  readonly fatal: (error: unknown) => void;
}

/** See SpillPolicy. */
export interface ValueMemory {
  readonly bufferBytes: number;
  readonly memoryBytes: number;
}

/** `isRebuilding` is true until the member has applied the data that it had on disk. */
export function openValueFile(
  keyspace: Keyspace,
  { config, platform, valueMemory, fatal }: MemberValueOptions,
  space: Pick<DiskSpace, 'spend'>,
  isRebuilding: () => boolean = () => false,
): ValueFile {
  let restoredBytesMax = 0;
  const file = new ValueFile({
    disk: platform.disk,
    directory: config.dataDir,
    freeBytesMin: config.diskFreeMin,
    mayUseMargin: () => {
      // The file must get back the space that it had before the restart.
      const { externalBytes, externalValues } = keyspace;
      if (isRebuilding()) restoredBytesMax = CAPACITY_MARGIN * externalBytes;
      return externalBytes <= restoredBytesMax && externalValues.bufferedBytes > unusedMemory();
    },
    onGrowth: (bytes) => space.spend(bytes),
    onReadError: fatal,
  });
  const capacity = estimateCapacity(config, platform.process);
  const { bufferBytes, memoryBytes } = valueMemory ?? valueMemoryFor(capacity);
  // A small disk needs its space for snapshots, so it gets only what does not fit into memory.
  const isDiskSmall = estimateDiskCapacity(config, platform.disk) < capacity;
  const unusedMemory = (): number =>
    Math.max(bufferBytes, memoryBytes - keyspace.total.memoryBytes(Infinity));
  keyspace.externalValues.spillTo({
    storage: file,
    bufferBytesMax: () => (isDiskSmall ? unusedMemory() : bufferBytes),
    memoryBytesMax: unusedMemory,
  });
  return file;
}

/**
 * For a keyspace that exists only during `work`. The file is on the volume of `directory`, which
 * need not exist yet.
 */
export async function withValueFile<T>(
  keyspace: Keyspace,
  { disk, process }: Pick<Platform, 'disk' | 'process'>,
  directory: string,
  work: () => Promise<T>,
): Promise<T> {
  let existing = resolve(directory);
  while (existing !== dirname(existing) && !(await disk.exists(existing))) {
    existing = dirname(existing);
  }
  const file = new ValueFile({ disk, directory: existing, freeBytesMin: FREE_BYTES_MIN });
  const capacity = estimateCapacity({ memoryLimit: 0, memoryCapacity: 0 }, process);
  const { bufferBytes, memoryBytes } = valueMemoryFor(capacity);
  // The work may write a snapshot, for which a small disk needs its space.
  const isDiskSmall = disk.volumeOf(existing).freeBytes < 2 * memoryBytes;
  keyspace.externalValues.spillTo({
    storage: file,
    bufferBytesMax: () => (isDiskSmall ? memoryBytes : bufferBytes),
    memoryBytesMax: () => memoryBytes,
  });
  try {
    return await work();
  } finally {
    await file.close();
  }
}

function valueMemoryFor(capacity: number): ValueMemory {
  return {
    bufferBytes: Math.min(BUFFER_BYTES_MAX, BUFFER_SHARE_MAX * capacity),
    memoryBytes: CAPACITY_MARGIN * capacity,
  };
}
