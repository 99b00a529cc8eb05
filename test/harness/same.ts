// A fast equality assertion for hot loops, where `expect` would dominate the run time.

import { expect } from 'vitest';

export function expectIdentical<T>(actual: T, expected: T): void {
  if (!Object.is(actual, expected)) expect(actual).toBe(expected);
}
