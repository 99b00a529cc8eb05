// Classifies a failed command by whether it may have been executed. The outcome is unknown if the
// connection broke or timed out after the command was sent.

import { isDefinite } from '../../../harness/definite-errors.js';
import { ServerError } from '../../../harness/resp-client.js';
import type { Outcome } from '../check/history.js';

/** `unexpected`: an error that no fault explains. It fails the run. */
export function outcomeOf(error: unknown): Exclude<Outcome, 'ok'> | 'unexpected' {
  if (!(error instanceof ServerError)) return 'unknown';
  if (isDefinite(error.message)) return 'definite';
  return error.message.startsWith('UNKNOWN ') ? 'unknown' : 'unexpected';
}
