// Waits in tests, for a time or until a condition holds.

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

const WAIT_MS = 60_000;
/** The first pause of `eventually`, and the longest. */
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
  ms = WAIT_MS,
): Promise<Exclude<T, null | false>> {
  const begun = performance.now();
  for (;;) {
    let cause: unknown;
    try {
      const found = await check();
      if (found !== null && found !== false) return found as Exclude<T, null | false>;
    } catch (error) {
      cause = error;
    }
    const waited = performance.now() - begun;
    if (waited > ms) throw new Error(`timeout after ${ms} ms: ${what}`, { cause });
    await sleep(Math.min(PAUSE_MS + waited / 10, PAUSE_MS_MAX));
  }
}

/** Waits for something that happens in this process. It fails after a minute. */
export async function until(condition: () => boolean): Promise<void> {
  const begun = performance.now();
  while (!condition()) {
    if (performance.now() - begun > WAIT_MS) throw new Error(`timeout: ${condition}`);
    await sleep(2);
  }
}
