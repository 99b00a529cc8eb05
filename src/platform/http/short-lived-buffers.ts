// Frees the buffers of streamed data while they are young. V8 schedules its minor collections by
// the growth of the heap, which buffers hardly affect. It would instead run a full collection for
// every 64 MB of them, or about once per 10 MB message.

/** Sockets and the Redis client allocate two to three times as much for this amount of data. */
const COLLECT_AFTER_BYTES = 8 * 2 ** 20;

let bytesSinceCollection = 0;

/** Call for data that has passed through this process. Does nothing without `--expose-gc`. */
export function noteStreamedBytes(bytes: number): void {
  bytesSinceCollection += bytes;
  if (bytesSinceCollection < COLLECT_AFTER_BYTES) return;
  bytesSinceCollection = 0;
  globalThis.gc?.({ type: 'minor' });
}
