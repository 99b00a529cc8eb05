// Expected runtime errors, as opposed to bugs (assert.ts).

import { shareClass } from './library/package-copies.js';

/** An expected failure: invalid configuration, damaged file, port in use, disk full. */
export class OperationalError extends Error {
  static {
    shareClass(OperationalError, 'OperationalError');
  }

  override readonly name = 'OperationalError';
  readonly code: string;

  /** `code` is a stable id such as `E_CONFIG`. `message` states the problem and the remedy. */
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }

  override toString(): string {
    return `${this.code}: ${this.message}`;
  }
}

/** The message of anything that was thrown. */
export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
