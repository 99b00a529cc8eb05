// Cooperative scheduling: long tasks are generators that yield every few tens of microseconds.

/** Yields after each step but the last. */
export type Steps<T = void> = Generator<undefined, T>;

/** Runs all steps synchronously and returns the result. */
export function finish<T>(steps: Generator<unknown, T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
