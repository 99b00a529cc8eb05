// Lets concurrent callers share one run of an asynchronous function.

/** A call during a run gets the result of that run. The first call after it starts a new one. */
export function singleFlight<T>(run: () => Promise<T>): () => Promise<T> {
  let pending: Promise<T> | null = null;
  return () => {
    pending ??= run().finally(() => {
      pending = null;
    });
    return pending;
  };
}
