// Measures the memory that this process still references.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

/** In bytes. `total` is the heap and all buffers. */
export function liveMemory(): { readonly heap: number; readonly total: number } {
  // The second collection waits until the buffers of the first have been freed.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heap: heapUsed, total: heapUsed + arrayBuffers };
}
