// Arrays of millions of elements. One that grows by `push` is copied again and again, and takes
// three times its memory on the way.

/** V8 makes a hash table of an array that is longer from the start. */
const FAST_MAX = 2 ** 25;

/** An array whose `length` elements are then set from the first to the last. */
export function arrayFor<T>(length: number): T[] {
  return new Array<T>(Math.min(length, FAST_MAX));
}
