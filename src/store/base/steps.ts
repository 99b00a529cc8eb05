// Cooperative scheduling: long tasks are generators that yield every few tens of microseconds.

/** A long task that yields wherever it may be paused, and finally returns a `T`. */
export type Steps<T = void> = Generator<undefined, T>;

/** Runs a generator to completion without pausing, and returns its result. */
export function runToEnd<T>(steps: Generator<unknown, T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
