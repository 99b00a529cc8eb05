// Timeouts for each phase of a delivery (RFC 5321, 4.5.3.2). The last is the longest,
// because timing out after the end of the data can cause a duplicate.

export interface PhaseTimeouts {
  readonly connectMs: number;
  /** Also covers the TLS handshake. */
  readonly greetingMs: number;
  /** Also the default for other commands. */
  readonly mailMs: number;
  readonly rcptMs: number;
  readonly dataMs: number;
  /** Timeout for writing one block of data. */
  readonly blockMs: number;
  /** Timeout for the reply to the end of the data. */
  readonly endMs: number;
}

const MINUTE_MS = 60_000;
/** How long a server may take to acknowledge a complete message. */
export const ANSWER_MS = 10 * MINUTE_MS;

const DEFAULT_TIMEOUTS: PhaseTimeouts = {
  connectMs: MINUTE_MS / 2,
  greetingMs: 5 * MINUTE_MS,
  mailMs: 5 * MINUTE_MS,
  rcptMs: 5 * MINUTE_MS,
  dataMs: 2 * MINUTE_MS,
  blockMs: 3 * MINUTE_MS,
  endMs: ANSWER_MS,
};

/** `timeoutMs` overrides every timeout except the last; 0 selects the RFC's values. */
export function phaseTimeouts(timeoutMs: number): PhaseTimeouts {
  if (timeoutMs === 0) return DEFAULT_TIMEOUTS;
  const { connectMs, endMs } = DEFAULT_TIMEOUTS;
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
