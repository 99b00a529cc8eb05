// Assertions, which stay enabled in production. A failure means a bug or corrupt state, and crashes
// the process. Never use them to validate input from a client, peer or file.

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Makes a switch exhaustive when called from its default branch. */
export function assertNever(value: never, what: string): never {
  throw new AssertionError(`unexpected ${what}: ${String(value)}`);
}
