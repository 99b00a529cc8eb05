// Shows the liveness thread (liveness.ts) when the main thread is inside a synchronous disk call.
// Such a call normally only touches the page cache, but blocks for as long as a disk is frozen.
//
// Wrap every synchronous disk call in `waitForDisk`, or that thread vouches for a frozen node.

/** Shared memory with a counter that is odd during a call. */
export const diskCallCounter: Int32Array = new Int32Array(new SharedArrayBuffer(4));

/** Runs a synchronous disk call. Calls must not be nested. */
export function waitForDisk<T>(call: () => T): T {
  Atomics.add(diskCallCounter, 0, 1);
  try {
    return call();
  } finally {
    Atomics.add(diskCallCounter, 0, 1);
  }
}

/** Returns a poll function, which is true if one call has lasted since the previous poll. */
export function watchDiskCalls(counter: Int32Array): () => boolean {
  let previous = 0;
  return () => {
    const current = Atomics.load(counter, 0);
    const isBlocked = current === previous && (current & 1) === 1;
    previous = current;
    return isBlocked;
  };
}
