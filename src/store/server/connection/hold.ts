// The reasons for which a connection decodes no further commands for now. They add up as bits.

export const HOLD = {
  /** The next command must see everything before it answered. */
  ORDER: 1,
  /** Too many replies are owed. */
  OWED: 2,
  /** The client does not take its output. */
  OUTPUT: 4,
  /** The server's gate holds the next command back (CLIENT PAUSE). */
  GATE: 8,
  /** The next command waits for the next slice of time (time-slices.ts). */
  SLICE: 16,
  /** The connection has ended. */
  CLOSED: 32,
} as const;
export type Hold = (typeof HOLD)[keyof typeof HOLD];
