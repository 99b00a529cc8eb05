// Measures the memory that this process still references.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
setFlagsFromString('--allow-natives-syntax');
const collectGarbage = runInNewContext('gc') as () => void;
const finishCompiling = runInNewContext('() => %FinalizeOptimization()') as () => void;

/** In bytes. `total` is the heap and all buffers. V8 may miscount a heap page or two of 256 KB. */
export function liveMemory(): { readonly heap: number; readonly total: number } {
  // A background compilation holds on to the objects that it has seen.
  finishCompiling();
  // The second collection waits until the buffers of the first have been freed.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heap: heapUsed, total: heapUsed + arrayBuffers };
}
