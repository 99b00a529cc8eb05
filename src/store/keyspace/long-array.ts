// Preallocates very large arrays. Growing one with `push` copies it repeatedly, and briefly triples
// its memory use.

/** V8 stores larger preallocated arrays as slow dictionaries. */
const FAST_ARRAY_LENGTH_MAX = 2 ** 25;

/** Preallocates an array. The caller must fill it in ascending order. */
export function preallocateArray<T>(length: number): T[] {
  return new Array<T>(Math.min(length, FAST_ARRAY_LENGTH_MAX));
}
