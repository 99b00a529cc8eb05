// Maps store and queue errors to HTTP errors.

import { OperationalError } from '../base/errors.js';
import { isOutOfConnections } from '../base/protocol/error-replies.js';
import { RefusedChangeError } from '../base/refused-change.js';
import { StoreUnavailableError } from '../client/calls/store-errors.js';
import { EnqueueLimitedError } from '../client/jobs/jobs.js';
import { ConfigError } from '../config/problem.js';
import { HttpError } from '../platform/http/http.js';
import { ReplyError } from '../store/resp/pipeline.js';
import { RefusedError } from '../store/server/sharding/link.js';

/** HTTP status by error code. The default is 400. */
const STATUSES: Readonly<Record<string, number>> = {
  NOAUTH: 401,
  WRONGPASS: 401,
  NOPERM: 403,
  DENIED: 403,
  WRONGTYPE: 409,
  BUSYKEY: 409,
  // The command did not run, so it is safe to retry.
  CLUSTERDOWN: 503,
  LOADING: 503,
  BUSY: 503,
  // The command may or may not have run.
  UNKNOWN: 504,
  CLOSED: 504,
  // Memory or disk is full.
  OOM: 507,
  MISCONF: 507,
};

/** Converts a known error to an HttpError, and returns any other error unchanged. */
export function toHttpError(error: unknown): unknown {
  if (error instanceof EnqueueLimitedError) {
    const seconds = String(Math.ceil(error.retryAfterMs / 1000));
    return new HttpError(429, error.message, { 'retry-after': seconds });
  }
  if (error instanceof RefusedChangeError) return new HttpError(error.httpStatus, error.message);
  if (error instanceof ConfigError) {
    return new HttpError(409, `nothing was changed: ${error.problems.join('; ')}`);
  }
  if (error instanceof StoreUnavailableError) {
    const isRefused = error.code === 'E_STORE_DOWN';
    if (isRefused) return new HttpError(503, withHttpAdvice(error.message), { 'retry-after': '1' });
    return new HttpError(504, 'the cluster did not answer in time; the outcome is unknown');
  }
  if (error instanceof OperationalError && error.code === 'E_JOB') {
    return new HttpError(400, error.message);
  }
  if (!(error instanceof ReplyError || error instanceof RefusedError)) return error;
  const status = isOutOfConnections(error) ? 503 : (STATUSES[error.code] ?? 400);
  return new HttpError(
    status,
    withHttpAdvice(error.message),
    status === 503 ? { 'retry-after': '1' } : {},
  );
}

const ADVICE_REPLACEMENTS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // HTTP has no equivalent of READONLY.
  [/[;,] (?:or )?use READONLY for \w+ \w+/g, ''],
  [/RAFT\.LISTPEERS/g, 'GET /admin/cluster/peers'],
  [/RAFT\.(\w+)( [^\s;,.)]+)?/g, 'helios-cli $1$2'],
  [/ You can only call SCRIPT KILL or SHUTDOWN NOSAVE\./g, ' Try again later.'],
];

/** Rewrites advice in an error for HTTP clients, which cannot send Redis commands. */
export function withHttpAdvice(error: string): string {
  const text = ADVICE_REPLACEMENTS.reduce(
    (sum, [pattern, replacement]) => sum.replace(pattern, replacement),
    error,
  );
  return text.replace(/helios-cli [A-Z]+/g, (command) => command.toLowerCase());
}
