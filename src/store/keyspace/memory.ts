// Estimates the memory of keys and values, for maxmemory, MEMORY USAGE and used_memory_dataset. The
// estimates depend only on counts and lengths, so that they are equal on every member. They decide
// results, so changing a constant here needs a feature level.
//
// Below COMPACT_SIZES_LEVEL, a collection that is not packed counts as the JavaScript objects that
// it was up to version 0.5.0. The difference is its legacy surplus, which is never negative. Key
// tables always total both, so neither a change of level nor a loaded snapshot needs a recount.

/** Overhead per key: its slot, index entry and record header, plus average fragmentation. */
export const KEY_BYTES = 44;

/** Estimated memory of a key, excluding its value. */
export function keyBytes(key: string): number {
  return KEY_BYTES + key.length;
}

interface Overhead {
  readonly base: number;
  readonly perRow: number;
}

interface RowOverheads {
  readonly small: Overhead;
  /** Includes the index and the objects around the blocks. */
  readonly large: Overhead;
  readonly legacy: Overhead;
}

interface RowTotals {
  readonly size: number;
  readonly textBytes: number;
  readonly padding: number;
}

const SMALL_ROWS_MAX = 64;

export const ROW_OVERHEADS = {
  hash: {
    small: { base: 24, perRow: 6 },
    large: { base: 1024, perRow: 28 },
    legacy: { base: 264, perRow: 88 },
  },
  set: {
    small: { base: 24, perRow: 4 },
    large: { base: 1024, perRow: 24 },
    legacy: { base: 168, perRow: 64 },
  },
  zset: {
    small: { base: 24, perRow: 12 },
    large: { base: 2048, perRow: 44 },
    legacy: { base: 528, perRow: 84 },
  },
  list: {
    small: { base: 296, perRow: 8 },
    large: { base: 1024, perRow: 8 },
    legacy: { base: 296, perRow: 24 },
  },
} as const satisfies Record<string, RowOverheads>;

export function rowBytes({ small, large }: RowOverheads, { size, textBytes }: RowTotals): number {
  const { base, perRow } = size <= SMALL_ROWS_MAX ? small : large;
  return base + size * perRow + textBytes;
}

export function rowSurplus(overheads: RowOverheads, rows: RowTotals): number {
  const { base, perRow } = overheads.legacy;
  return base + rows.size * perRow + rows.textBytes + rows.padding - rowBytes(overheads, rows);
}

/** Added for each hash field that expires, at every level. */
export const FIELD_EXPIRY_BYTES = 16;
/** Added for every field of a hash in which any field expires. Not part of the legacy estimate. */
export const EXPIRY_COLUMN_BYTES = 12;

/** Base class of values that are changed in place. */
export abstract class MutableValue {
  /** Estimated current size. */
  abstract readonly bytes: number;
  /** The sizes included in the totals of the database. Only the key table writes them. */
  accounted = 0;
  accountedSurplus = 0;

  get legacySurplus(): number {
    return 0;
  }
}
