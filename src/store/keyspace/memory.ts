// Estimates the memory of keys and values, for maxmemory, MEMORY USAGE and used_memory_dataset. The
// estimates depend only on counts and lengths, so that they are equal on every member. They decide
// results, so changing a constant here needs a feature level.

/** Overhead per key: its slot, index entry and record header, plus average fragmentation. */
export const KEY_BYTES = 44;

/** Estimated memory of a key, excluding its value. */
export function keyBytes(key: string): number {
  return KEY_BYTES + key.length;
}

export interface Overhead {
  readonly base: number;
  readonly perRow: number;
}

interface RowOverheads {
  readonly small: Overhead;
  /** Includes the index and the objects around the blocks. */
  readonly large: Overhead;
}

interface RowTotals {
  readonly size: number;
  readonly textBytes: number;
}

const SMALL_ROWS_MAX = 64;

export const ROW_OVERHEADS = {
  hash: {
    small: { base: 24, perRow: 6 },
    large: { base: 1024, perRow: 28 },
  },
  set: {
    small: { base: 24, perRow: 4 },
    large: { base: 1024, perRow: 24 },
  },
  zset: {
    small: { base: 24, perRow: 12 },
    large: { base: 2048, perRow: 44 },
  },
  list: {
    small: { base: 296, perRow: 8 },
    large: { base: 1024, perRow: 8 },
  },
} as const satisfies Record<string, RowOverheads>;

export function rowBytes({ small, large }: RowOverheads, { size, textBytes }: RowTotals): number {
  const { base, perRow } = size <= SMALL_ROWS_MAX ? small : large;
  return base + size * perRow + textBytes;
}

/** Added for each hash field that expires, at every level. */
export const FIELD_EXPIRY_BYTES = 16;
/** Added for every field of a hash in which any field expires. */
export const EXPIRY_COLUMN_BYTES = 12;

/** Base class of values that are changed in place. */
export abstract class MutableValue {
  /** Estimated current size. */
  abstract readonly bytes: number;
  /** The sizes included in the totals of the database. Only the key table writes them. */
  accounted = 0;
  accountedSurplus = 0;
}
