// The errors of a store that does not answer.

import { OperationalError } from '../../base/errors.js';
import { shareClass } from '../../base/library/package-copies.js';
import { classifyReply, hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';

/** With `E_STORE_DOWN` the call was not executed. Otherwise its outcome is unknown. */
export class StoreUnavailableError extends OperationalError {
  static {
    shareClass(StoreUnavailableError, 'StoreUnavailableError');
  }

  /** With `E_STORE_TIMEOUT`: the reply, if the client runs the call after all. */
  lateReply: Promise<unknown> | undefined;
}

/** True if the store refuses writes but serves reads, as a replica or an import's target does. */
export function isWriteRefusal(error: unknown): boolean {
  const reply = error instanceof StoreUnavailableError ? error.cause : error;
  return hasErrorCode(reply, 'READONLY', 'NOREPLICAS');
}

/** True for connection failures and for replies that a retry of an idempotent call may resolve. */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) {
    return false;
  }
  return !isErrorReply(error) || classifyReply(error) !== 'permanent';
}
