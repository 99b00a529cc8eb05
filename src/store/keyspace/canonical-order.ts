// An order of a table's keys that depends only on the keys: by hash, then by bytes. Sorting hashes
// is much faster than comparing keys. The order is replicated state, so it must never change.

import { textHash } from './text-hash.js';

interface SlottedKeys {
  readonly size: number;
  readonly slotCount: number;
  keyAt(slot: number): string | undefined;
  isBefore(slot: number, other: number): boolean;
}

/** The used slots, in the canonical order of their keys. */
export function canonicalOrder(table: SlottedKeys): Uint32Array {
  const pairs = new BigUint64Array(table.size);
  // Each pair has the slot in its low word and the hash in its high word.
  const words = new Uint32Array(pairs.buffer);
  for (let slot = 0, at = 0; slot < table.slotCount; slot++) {
    const key = table.keyAt(slot);
    if (key === undefined) continue;
    words[at++] = slot;
    words[at++] = textHash(key);
  }
  pairs.sort();

  const slots = new Uint32Array(table.size);
  const byBytes = (a: number, b: number): number => (table.isBefore(a, b) ? -1 : 1);
  for (let start = 0, end = 0; start < slots.length; start = end) {
    for (; words[2 * end + 1] === words[2 * start + 1]; end++) slots[end] = words[2 * end]!;
    if (end - start > 1) slots.subarray(start, end).sort(byBytes);
  }
  return slots;
}
