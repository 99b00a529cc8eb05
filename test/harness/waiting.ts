// Sleeping and polling for tests.

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const TIMEOUT_MS = 60_000;
/** The initial and maximum polling intervals of `eventually`. */
const PAUSE_MS = 5;
const PAUSE_MS_MAX = 50;

/**
 * Polls `check` until it returns something other than null or false, and returns that value. Backs
 * off to leave CPU time for the awaited work, and retries if `check` throws. After `ms`, fails with
 * `what` and the last error.
 */
export async function eventually<T>(
  what: string,
  check: () => T | Promise<T>,
  ms = TIMEOUT_MS,
): Promise<Exclude<T, null | false>> {
  const startedAt = performance.now();
  for (;;) {
    let cause: unknown;
    try {
      const found = await check();
      if (found !== null && found !== false) return found as Exclude<T, null | false>;
    } catch (error) {
      cause = error;
    }
    const waited = performance.now() - startedAt;
    if (waited > ms) throw new Error(`timeout after ${ms} ms: ${what}`, { cause });
    await sleep(Math.min(PAUSE_MS + waited / 10, PAUSE_MS_MAX));
  }
}

/** Polls a cheap, synchronous condition every 2 ms. Fails after a minute. */
export async function until(condition: () => boolean): Promise<void> {
  const startedAt = performance.now();
  while (!condition()) {
    if (performance.now() - startedAt > TIMEOUT_MS) throw new Error(`timeout: ${condition}`);
    await sleep(2);
  }
}
