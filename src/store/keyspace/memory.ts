// Estimates the memory of keys and values, for maxmemory, MEMORY USAGE and used_memory_dataset. The
// estimates depend only on lengths, so that they are equal on every member.

/** Overhead per key: its slot, index entry and record header, plus average fragmentation. */
export const KEY_BYTES = 44;
/** Header and padding of a one-byte V8 string. */
const STRING_HEADER_BYTES = 16;

/** Estimated memory of a key, excluding its value. */
export function keyBytes(key: string): number {
  return KEY_BYTES + key.length;
}

/** A latin1 string on the V8 heap: header and characters, rounded up to 8. */
export function stringBytes(text: string): number {
  return (STRING_HEADER_BYTES + text.length + 7) & ~7;
}

/** Base class of values that are changed in place. */
export abstract class MutableValue {
  /** Estimated current size. */
  abstract readonly bytes: number;
  /** The size included in the total of the database. Only the key table writes it. */
  accounted = 0;
}
