// Errors that helios-cli prints without a stack trace.

import { reasonOf } from '../../base/errors.js';

/** A subcommand failed. The message tells the user why. */
export class CliError extends Error {}

/** Runs a file access, and reports its failure as a CliError that begins with `prefix`. */
export function withCliError<T>(access: () => T, prefix = ''): T {
  try {
    return access();
  } catch (error) {
    throw new CliError(prefix + reasonOf(error));
  }
}

/** A node gave no answer. */
export class UnreachableError extends Error {
  /** The command may have been executed. */
  readonly sent: boolean;

  constructor(message: string, sent: boolean, options?: ErrorOptions) {
    super(message, options);
    this.sent = sent;
  }
}

/** A node rejected the credentials. */
export class LoginRejectedError extends UnreachableError {
  constructor(address: string) {
    super(`${address} rejected the username or password`, false);
  }
}

/** The cause of an UnreachableError if the node may be running, but too busy to answer. */
export class NodeTimeoutError extends Error {}
