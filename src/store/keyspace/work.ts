// Counts the work of operations that take longer the more data there is. Scripts pay for it, and a
// snapshot follows when a restart would have to do much of it again. Every member must count the
// same, so a count depends on elements and bytes, never on chunks or spare capacity, which differ.
// `npm run tool -- bench-scripts` compares it with real time.

/** Units that take about one millisecond: a unit is a step of the Lua interpreter. */
export const WORK_PER_MS = 80_000;

/** The counter of the process, a whole number. Only differences have a meaning. */
export const work = { units: 0 };

/** Elements were read one after another and compared with a text. */
export function countReads(elements: number, text = ''): void {
  work.units += elements + Math.floor((elements * text.length) / 512);
}

/** Elements were looked up by their text. */
export function countLookups(elements: number): void {
  work.units += 25 * elements;
}

/** Elements were added to a set, hash or sorted set, or removed. */
export function countEdits(elements: number): void {
  work.units += 70 * elements;
}

/** Elements that have `bytes` together were sorted. */
export function countSort(elements: number, bytes: number): void {
  work.units += (2 * elements + Math.floor(bytes / 32)) * (32 - Math.clz32(elements));
}

/** Bytes were copied. */
export function countCopy(bytes: number): void {
  work.units += Math.floor(bytes / 32);
}

/** Bytes were examined or changed one by one. */
export function countBytes(bytes: number): void {
  work.units += Math.floor(bytes / 4);
}
