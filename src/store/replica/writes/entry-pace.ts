// Decides when the leader turns pending writes into an entry (group commit). Every entry costs each
// member an fsync, so writes usually accumulate while the previous entry commits. long-link-pace.ts
// allows more entries when the quorum is far away.

/** A batch of this size is appended without waiting for the previous commit. */
const FULL_BATCH_BYTES = 256 * 1024;
const IN_FLIGHT_MAX = 4;
/**
 * Below this average number of writes per entry, batching saves little and could double the
 * latency, so two entries may be in flight.
 */
const BATCHING_THRESHOLD = 4;
/** Window of the moving average, in entries. */
const AVERAGE_WINDOW = 16;
const BATCH_DELAY_MS_MAX = 2;
/** Applying this many bytes of cheap writes takes about as long as an fsync. */
const CHEAP_ENTRY_BYTES = 16 * 1024;

export class EntryPace {
  /** A moving average. */
  #writesPerEntry = 0;
  /** The batch size in the previous turn, and when the batch began, in monotonic ms. */
  #lastBatchBytes = 0;
  #batchStartedAt = 0;
  /** Number of consecutive small entries with only cheap writes from the leader's clients. */
  #cheapStreak = 0;

  /** Call for a slow or forwarded write, whose commit followers must learn without delay. */
  expediteCommits(): void {
    this.#cheapStreak = 0;
  }

  /**
   * True if the commit index may be piggybacked on the next entry. This saves a message per
   * follower, and lets followers apply entries while they sync the next.
   */
  get commitsMayWait(): boolean {
    return this.areEntriesCheap && this.#writesPerEntry >= BATCHING_THRESHOLD;
  }

  /** True if the latest entries have only cheap writes from the leader's clients. */
  get areEntriesCheap(): boolean {
    return this.#cheapStreak > IN_FLIGHT_MAX + 1;
  }

  /** Records the size of a new entry. */
  made(writes: number, bytes: number): void {
    this.#cheapStreak = bytes <= CHEAP_ENTRY_BYTES ? this.#cheapStreak + 1 : 0;
    this.#writesPerEntry += (writes - this.#writesPerEntry) / AVERAGE_WINDOW;
    this.#lastBatchBytes = 0;
  }

  /**
   * True to delay the entry by another turn. Clients that were answered together send their next
   * writes together, so the entry waits while each turn adds writes.
   */
  awaitsMore(waitingBytes: number, now: number): boolean {
    if (this.#writesPerEntry < BATCHING_THRESHOLD || waitingBytes >= FULL_BATCH_BYTES) return false;
    if (this.#lastBatchBytes === 0) this.#batchStartedAt = now;
    const hasGrown = waitingBytes > this.#lastBatchBytes;
    this.#lastBatchBytes = waitingBytes;
    return hasGrown && now - this.#batchStartedAt < BATCH_DELAY_MS_MAX;
  }

  /** True if another entry may be appended while `inFlight` entries are uncommitted. */
  allows(inFlight: number, waitingBytes: number): boolean {
    if (inFlight === 0) return true;
    if (inFlight === 1 && this.#writesPerEntry < BATCHING_THRESHOLD) return true;
    return inFlight < IN_FLIGHT_MAX && waitingBytes >= FULL_BATCH_BYTES;
  }
}
