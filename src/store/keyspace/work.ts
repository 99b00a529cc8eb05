// Counts the work of operations that take longer the more data there is. Scripts pay for it, and a
// snapshot follows when a restart would have to do much of it again. Every member must count the
// same, so a count depends on elements and bytes, never on chunks or spare capacity, which differ.
// `npm run tool -- bench-scripts` compares it with real time.

/** Work units per millisecond of CPU time, roughly. One unit is one Lua instruction. */
export const WORK_PER_MS = 80_000;

/**
 * Process-wide counters. Only differences are meaningful. Scripts pay the `surcharges` from
 * LIBRARY_FUEL_LEVEL on.
 */
export const work = { units: 0, surcharges: 0 };

/** Charges for scanning elements and comparing each with `text`. */
export function countReads(elements: number, text = ''): void {
  work.units += elements + Math.floor((elements * text.length) / 512);
}

/** Charges for lookups by name. */
export function countLookups(elements: number): void {
  work.units += 25 * elements;
}

/** Charges for insertions or deletions in a set, hash or sorted set. */
export function countEdits(elements: number): void {
  work.units += 70 * elements;
}

/** Charges for sorting elements with a total size of `bytes`. */
export function countSort(elements: number, bytes: number): void {
  work.units += (2 * elements + Math.floor(bytes / 32)) * (32 - Math.clz32(elements));
}

/** Charges for a bulk copy. */
export function countCopy(bytes: number): void {
  work.units += Math.floor(bytes / 32);
}

/** Charges for processing bytes one at a time. */
export function countBytes(bytes: number): void {
  work.units += Math.floor(bytes / 4);
}

/** Charges for a conversion between text and a number that has so many exact digits. */
export function countDigits(digits: number): void {
  work.surcharges += 100 + 4 * digits;
}
