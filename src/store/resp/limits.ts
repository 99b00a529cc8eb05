// The sizes of requests that the decoder accepts, in bytes. In Redis 7 these are
// proto-max-bulk-len, client-query-buffer-limit and constants.

export interface RequestLimits {
  /** Arguments of one command. */
  readonly argumentsMax: number;
  /** One argument. */
  readonly bulkMax: number;
  /** An inline command, and a length line that does not end. */
  readonly lineMax: number;
  /** One whole command. */
  readonly commandMax: number;
  /** The first two, while the connection has not authenticated. */
  readonly unauthenticatedArgumentsMax: number;
  readonly unauthenticatedBulkMax: number;
}

const MIB = 1024 * 1024;

/**
 * The longest string of V8 has 2^29 - 24 characters: an argument must fit, with the header of a
 * reply.
 */
export const LONGEST_BULK = 512 * MIB - 1024;

export const DEFAULT_LIMITS: RequestLimits = {
  argumentsMax: 1024 * 1024,
  bulkMax: LONGEST_BULK,
  lineMax: 64 * 1024,
  commandMax: 1024 * MIB,
  unauthenticatedArgumentsMax: 10,
  unauthenticatedBulkMax: 16 * 1024,
};
