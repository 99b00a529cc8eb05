// Decides when the leader makes an entry of the writes that wait. Every entry costs each member a
// sync, so while one is being committed the next one usually waits and grows.
// long-link-pace.ts allows more entries when the quorum is far away.

/** Once this many bytes wait, more entries are sent. */
const WORTH_AN_ENTRY_BYTES = 256 * 1024;
const IN_FLIGHT_MAX = 4;
/**
 * With fewer writes in an entry, on average, there is little to share, and a write would take up to
 * twice as long if it waited: two entries are under way at a time.
 */
const WORTH_SHARING = 4;
/** Entries in that average. */
const RECENT = 16;
/** An entry waits so long at most for writes that go on arriving, ms. */
const GATHER_MS = 2;
/** Quick writes of so many bytes are applied in about the time of a sync. */
const BRIEF_BYTES = 16 * 1024;

export class EntryPace {
  /** A moving average. */
  #writesPerEntry = 0;
  /** What waited for the next entry in the last turn, and since when, in monotonic ms. */
  #gatheredBytes = 0;
  #gathersSince = 0;
  /** Entries in a row that were short, with only quick writes of the leader's own clients. */
  #brief = 0;

  /** A write has come that may take long, or for which a client of another member waits. */
  urge(): void {
    this.#brief = 0;
  }

  /**
   * Whether followers may learn of a commit with the next entry. That saves a message to each, and
   * they apply the entries while they sync the next one.
   */
  get commitsMayWait(): boolean {
    return this.#brief > IN_FLIGHT_MAX + 1 && this.#writesPerEntry >= WORTH_SHARING;
  }

  /** An entry with so many writes was made. */
  made(writes: number, bytes: number): void {
    this.#brief = bytes <= BRIEF_BYTES ? this.#brief + 1 : 0;
    this.#writesPerEntry += (writes - this.#writesPerEntry) / RECENT;
    this.#gatheredBytes = 0;
  }

  /**
   * Whether the next entry waits for one more turn. Clients that were answered together send their
   * next writes together, so it does as long as each turn brings more.
   */
  awaitsMore(waitingBytes: number, now: number): boolean {
    if (this.#writesPerEntry < WORTH_SHARING || waitingBytes >= WORTH_AN_ENTRY_BYTES) return false;
    if (this.#gatheredBytes === 0) this.#gathersSince = now;
    const hasGrown = waitingBytes > this.#gatheredBytes;
    this.#gatheredBytes = waitingBytes;
    return hasGrown && now - this.#gathersSince < GATHER_MS;
  }

  /** Whether there may be one more entry, with so many not committed yet. */
  allows(inFlight: number, waitingBytes: number): boolean {
    if (inFlight === 0) return true;
    if (inFlight === 1 && this.#writesPerEntry < WORTH_SHARING) return true;
    return inFlight < IN_FLIGHT_MAX && waitingBytes >= WORTH_AN_ENTRY_BYTES;
  }
}
