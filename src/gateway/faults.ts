// Which HTTP status an error of the server or of a queue becomes.

import { OperationalError } from '../base/errors.js';
import { EnqueueLimited } from '../client/jobs/jobs.js';
import { ConfigError } from '../config/problem.js';
import { HttpError } from '../platform/http.js';
import { ReplyError } from './exchange.js';
import { withRemedies } from './remedies.js';

/** By the code of the error; all others are 400. */
const STATUS: Readonly<Record<string, number>> = {
  NOAUTH: 401,
  WRONGPASS: 401,
  NOPERM: 403,
  DENIED: 403,
  WRONGTYPE: 409,
  BUSYKEY: 409,
  // Not executed: another node, or the same one later, may do it.
  CLUSTERDOWN: 503,
  LOADING: 503,
  BUSY: 503,
  // Whether it was executed is not known.
  UNKNOWN: 504,
  CLOSED: 504,
  // No room in memory, or on the disk.
  OOM: 507,
  MISCONF: 507,
};

/** As an error response if it is one of these; otherwise the same. */
export function asFault(error: unknown): unknown {
  if (error instanceof EnqueueLimited) {
    const seconds = String(Math.ceil(error.retryAfterMs / 1000));
    return new HttpError(429, error.message, { 'retry-after': seconds });
  }
  if (error instanceof ConfigError) {
    return new HttpError(409, `nothing was changed: ${error.problems.join('; ')}`);
  }
  if (error instanceof OperationalError && error.code === 'E_STORE_TIMEOUT') {
    return new HttpError(504, 'the cluster did not answer in time; the outcome is unknown');
  }
  if (error instanceof OperationalError && error.code === 'E_JOB') {
    return new HttpError(400, error.message);
  }
  if (!(error instanceof ReplyError)) return error;
  const status = /max number of clients/.test(error.message) ? 503 : (STATUS[error.code] ?? 400);
  return new HttpError(
    status,
    withRemedies(error.message),
    status === 503 ? { 'retry-after': '1' } : {},
  );
}
