// The sizes of requests that the decoder accepts, in bytes. In Redis 7 these are
// proto-max-bulk-len, client-query-buffer-limit and constants.

export interface RequestLimits {
  /** Maximum number of arguments in a command. */
  readonly argumentsMax: number;
  /** Maximum size of an argument. */
  readonly bulkMax: number;
  /** Maximum size of an inline command or an unterminated length line. */
  readonly lineMax: number;
  /** Maximum size of a whole command. */
  readonly commandMax: number;
  /** Stricter limits that apply before authentication. */
  readonly unauthenticatedArgumentsMax: number;
  readonly unauthenticatedBulkMax: number;
}

const MIB = 1024 * 1024;

/** An argument plus a reply header must fit in V8's maximum string length of 2^29 - 24. */
export const LONGEST_BULK = 512 * MIB - 1024;

export const DEFAULT_LIMITS: RequestLimits = {
  argumentsMax: 1024 * 1024,
  bulkMax: LONGEST_BULK,
  lineMax: 64 * 1024,
  commandMax: 1024 * MIB,
  unauthenticatedArgumentsMax: 10,
  unauthenticatedBulkMax: 16 * 1024,
};
