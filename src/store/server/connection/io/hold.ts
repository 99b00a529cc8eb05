// The reasons why a connection pauses decoding (backpressure.ts), as bit flags.

export const HOLD = {
  /** The next command must wait for all earlier replies. */
  ORDER: 1,
  /** Too many replies are pending. */
  PENDING_REPLIES: 2,
  /** The client is not reading its replies. */
  OUTPUT: 4,
  /** The next command waits at a gate (gates.ts). */
  GATE: 8,
  /** The next command waits for the next slice of time (time-slices.ts). */
  SLICE: 16,
  /** The connection has ended. */
  CLOSED: 32,
  /** A reply may not be sent yet (unsent-pops.ts, blocking/held-pushers.ts). */
  WITHHELD: 64,
  /** The next command deletes elements that blocked clients get first (deletion-hold.ts). */
  WAITERS: 128,
} as const;
export type Hold = (typeof HOLD)[keyof typeof HOLD];
