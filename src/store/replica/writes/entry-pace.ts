// Decides when the leader turns pending writes into an entry (group commit). Every entry costs each
// member an fsync, so writes usually accumulate while the previous entry commits. long-link-pace.ts
// allows more entries when the quorum is far away.

/** A batch of this size is appended without waiting for the previous commit. */
const WORTH_AN_ENTRY_BYTES = 256 * 1024;
const IN_FLIGHT_MAX = 4;
/**
 * Below this average number of writes per entry, batching saves little and could double the
 * latency, so two entries may be in flight.
 */
const WORTH_SHARING = 4;
/** Window of the moving average, in entries. */
const RECENT = 16;
/** Maximum time to delay an entry while writes keep arriving. */
const GATHER_MS = 2;
/** Applying this many bytes of cheap writes takes about as long as an fsync. */
const BRIEF_BYTES = 16 * 1024;

export class EntryPace {
  /** A moving average. */
  #writesPerEntry = 0;
  /** The batch size in the previous turn, and when the batch began, in monotonic ms. */
  #gatheredBytes = 0;
  #gathersSince = 0;
  /** Number of consecutive small entries with only cheap writes from the leader's clients. */
  #brief = 0;

  /** Call for a slow or forwarded write, whose commit followers must learn without delay. */
  urge(): void {
    this.#brief = 0;
  }

  /**
   * True if the commit index may be piggybacked on the next entry. This saves a message per
   * follower, and lets followers apply entries while they sync the next.
   */
  get commitsMayWait(): boolean {
    return this.#brief > IN_FLIGHT_MAX + 1 && this.#writesPerEntry >= WORTH_SHARING;
  }

  /** Records the size of a new entry. */
  made(writes: number, bytes: number): void {
    this.#brief = bytes <= BRIEF_BYTES ? this.#brief + 1 : 0;
    this.#writesPerEntry += (writes - this.#writesPerEntry) / RECENT;
    this.#gatheredBytes = 0;
  }

  /**
   * True to delay the entry by another turn. Clients that were answered together send their next
   * writes together, so the entry waits while each turn adds writes.
   */
  awaitsMore(waitingBytes: number, now: number): boolean {
    if (this.#writesPerEntry < WORTH_SHARING || waitingBytes >= WORTH_AN_ENTRY_BYTES) return false;
    if (this.#gatheredBytes === 0) this.#gathersSince = now;
    const hasGrown = waitingBytes > this.#gatheredBytes;
    this.#gatheredBytes = waitingBytes;
    return hasGrown && now - this.#gathersSince < GATHER_MS;
  }

  /** True if another entry may be appended while `inFlight` entries are uncommitted. */
  allows(inFlight: number, waitingBytes: number): boolean {
    if (inFlight === 0) return true;
    if (inFlight === 1 && this.#writesPerEntry < WORTH_SHARING) return true;
    return inFlight < IN_FLIGHT_MAX && waitingBytes >= WORTH_AN_ENTRY_BYTES;
  }
}
