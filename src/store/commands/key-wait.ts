// What a command waits for that waits until a key has something for it (BLPOP, XREAD with BLOCK).
// `run` of such a command is one attempt, and all that MULTI and scripts get. It replies null or
// NULL_ARRAY if there is nothing; then server/blocking/blocked-clients.ts tries again when a key
// changes.

import type { Database } from '../keyspace/database.js';
import type { ErrorReply } from '../resp/reply.js';

export interface KeyWait {
  /** A change of one of these may end the wait. */
  readonly keys: readonly string[];
  /** Counted from the attempt that found nothing, ms; 0: for ever. */
  readonly timeout: number;
  /**
   * Those who wait for a key under the same name take from each other. They are served in the order
   * in which they came, and no more of them try than `supply` says.
   */
  readonly queue: string;
  /**
   * How many of the queue `key` could answer now; Infinity if all of them, be it with an error. An
   * error that is returned instead ends only a wait that has not begun: of a key that has another
   * type for now. Null is 0 for a command whose first attempt does more than look, and is made
   * anyway.
   */
  supply(key: string, db: Database, now: number): number | ErrorReply | null;
  /** The arguments of an attempt that is made because `key` has something. */
  retry(key: string): readonly string[];
}

/**
 * Returns null if these arguments do not wait, and throws if they are wrong: the command then runs
 * once. `db` and `now` are those of the first attempt.
 */
export type Waits = (args: readonly string[], db: Database, now: number) => KeyWait | null;
