// Exponential backoff.

/** Doubles the previous delay within [minMs, maxMs]. Pass 0 to get the first delay. */
export function nextBackoffMs(previousMs: number, minMs: number, maxMs: number): number {
  return Math.min(Math.max(2 * previousMs, minMs), maxMs);
}
