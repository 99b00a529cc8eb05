// Overlaps requests to a backup target, whose latency would add up over thousands of files.

export interface OverlapLimits<Item> {
  /** The most tasks that are running, or whose results wait for their turn. */
  readonly tasks: number;
  /** Limits the total size of those results. A larger result is fetched alone. */
  readonly memory?: { readonly bytes: number; readonly sizeOf: (item: Item) => number };
}

/** Enough for a day's log files in a few seconds, and far below the stores' rate limits. */
export const REQUESTS_MAX = 32;

/**
 * Yields the results in the order of `items`. A failure is thrown in its turn too, so a consumer
 * that stops earlier never sees it. No task outlives the iteration.
 */
export async function* overlap<Item, Result>(
  items: readonly Item[],
  { tasks, memory }: OverlapLimits<Item>,
  run: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, void, void> {
  const started: { readonly result: Promise<Result>; readonly bytes: number }[] = [];
  let heldBytes = 0;
  let next = 0;
  const startTasks = (): void => {
    for (; next < items.length && started.length < tasks; next++) {
      const bytes = memory?.sizeOf(items[next]!) ?? 0;
      if (started.length > 0 && heldBytes + bytes > (memory?.bytes ?? 0)) return;
      const result = run(items[next]!);
      result.catch(() => {});
      started.push({ result, bytes });
      heldBytes += bytes;
    }
  };
  try {
    for (startTasks(); started.length > 0; startTasks()) {
      yield await started[0]!.result;
      heldBytes -= started.shift()!.bytes;
    }
  } finally {
    await Promise.allSettled(started.map(({ result }) => result));
  }
}

/** Like `Promise.all(items.map(run))`, but with at most `tasks` at a time. */
export async function mapOverlapped<Item, Result>(
  items: readonly Item[],
  tasks: number,
  run: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for await (const result of overlap(items, { tasks }, run)) results.push(result);
  return results;
}
