// How long a server may be silent in each phase of a delivery (RFC 5321, 4.5.3.2). Whoever gives up
// after the end of the text, when the server may have the message already, sends it twice.

export interface PhaseLimits {
  readonly connectMs: number;
  /** Also for TLS. */
  readonly greetingMs: number;
  /** Also for commands that are not named here. */
  readonly mailMs: number;
  readonly rcptMs: number;
  readonly dataMs: number;
  /** For a part of the text. */
  readonly blockMs: number;
  /** For the reply to the text. */
  readonly endMs: number;
}

const MINUTE_MS = 60_000;
/** After so long a server that has a message has answered, or will not. */
export const ANSWER_MS = 10 * MINUTE_MS;

const STANDARD: PhaseLimits = {
  connectMs: MINUTE_MS / 2,
  greetingMs: 5 * MINUTE_MS,
  mailMs: 5 * MINUTE_MS,
  rcptMs: 5 * MINUTE_MS,
  dataMs: 2 * MINUTE_MS,
  blockMs: 3 * MINUTE_MS,
  endMs: ANSWER_MS,
};

/** `timeoutMs` replaces the limits of all phases but the last; 0: those of the standard. */
export function phaseLimits(timeoutMs: number): PhaseLimits {
  if (timeoutMs === 0) return STANDARD;
  const { connectMs, endMs } = STANDARD;
  return {
    connectMs: Math.min(timeoutMs, connectMs),
    greetingMs: timeoutMs,
    mailMs: timeoutMs,
    rcptMs: timeoutMs,
    dataMs: timeoutMs,
    blockMs: timeoutMs,
    endMs,
  };
}
