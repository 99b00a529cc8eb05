// Decides which rounds are worth a frame. Framed bytes are written twice, which lowers the latency
// of an occasional large value, but would halve the throughput of a stream. A round that is large
// only because it has gathered many smaller values belongs to a stream, whatever its rate.

/** A round up to this size is always framed. */
const SMALL_ROUND_BYTES = 64 * 1024;
/** A larger round is framed only if it contains a value of at least this size. */
export const LARGE_VALUE_BYTES = SMALL_ROUND_BYTES;
const BURST_BYTES = 2 * 2 ** 20;
const DEBT_BYTES_MAX = 4 * 2 ** 20;
const REFILL_BYTES_PER_MS = 16 * 1024;

/** A token bucket that refills only between large rounds, so a saturated disk gets no tokens. */
export class FrameBudget {
  #bytes = BURST_BYTES;
  /** When the last large round became durable, in monotonic ms. */
  #idleSince = Number.NEGATIVE_INFINITY;

  /** Refused rounds run up a debt, so that no later part of a stream is framed. */
  admits(roundBytes: number, hasLargeValue: boolean, now: number): boolean {
    if (roundBytes <= SMALL_ROUND_BYTES) return true;
    if (!hasLargeValue) return false;
    const refill = (now - this.#idleSince) * REFILL_BYTES_PER_MS;
    const left = Math.min(BURST_BYTES, this.#bytes + refill) - roundBytes;
    this.#bytes = Math.max(-DEBT_BYTES_MAX, left);
    return left >= 0;
  }

  /** Call for each round, framed or not. */
  noteDurable(roundBytes: number, now: number): void {
    if (roundBytes > SMALL_ROUND_BYTES) this.#idleSince = now;
  }
}
