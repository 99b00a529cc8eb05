// Paces entries when the quorum is far away. A write that waited for the previous commit would take
// one and a half round trips on average. So the leader also appends entries at even intervals,
// several per round trip. Only the network's round trip counts: a slow disk needs larger entries,
// not more of them.

import type { Clock, Timer } from '../../../platform/clock.js';

/** On shorter links the extra syncs would cost more than the wait that they save. */
const ROUND_TRIP_MS_MIN = 5;
/** The average write waits for half an interval, which is 4% of the round trip. */
const ENTRIES_PER_ROUND_TRIP = 12;
const INTERVAL_MS_MIN = 1;
/** A follower's replication window holds no more than this. */
const IN_FLIGHT_MAX = 16;
const IN_FLIGHT_BYTES_MAX = 16 * 2 ** 20;

export class LongLinkPace {
  /** The network round trip to the nearest quorum. */
  roundTripMs = 0;
  readonly #clock: Clock;
  readonly #schedule: () => void;
  /** Payload sizes of the latest entries, as a ring that `#entryCount` indexes. */
  readonly #recentSizes = new Uint32Array(IN_FLIGHT_MAX);
  #entryCount = 0;
  #lastEntryAt = 0;
  #timer: Timer | null = null;

  /** `schedule` asks for a turn of the replica. */
  constructor(clock: Clock, schedule: () => void) {
    this.#clock = clock;
    this.#schedule = schedule;
  }

  made(bytes: number, now: number): void {
    this.#recentSizes[this.#entryCount++ % IN_FLIGHT_MAX] = bytes;
    this.#lastEntryAt = now;
  }

  /**
   * Whether an entry may follow `inFlight` uncommitted entries now. If it is only too early, a turn
   * is scheduled for the end of the interval.
   */
  admits(inFlight: number): boolean {
    if (this.roundTripMs < ROUND_TRIP_MS_MIN || this.#isWindowFull(inFlight)) return false;
    const intervalMs = Math.max(INTERVAL_MS_MIN, this.roundTripMs / ENTRIES_PER_ROUND_TRIP);
    const waitMs = this.#lastEntryAt + intervalMs - this.#clock.monotonic();
    if (waitMs <= 0) return true;
    this.#timer ??= this.#clock.after(Math.ceil(waitMs), this.#onInterval);
    return false;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #isWindowFull(inFlight: number): boolean {
    if (inFlight >= IN_FLIGHT_MAX) return true;
    let bytes = 0;
    for (let i = Math.max(0, this.#entryCount - inFlight); i < this.#entryCount; i++) {
      bytes += this.#recentSizes[i % IN_FLIGHT_MAX]!;
    }
    return bytes >= IN_FLIGHT_BYTES_MAX;
  }

  readonly #onInterval = (): void => {
    this.#timer = null;
    this.#schedule();
  };
}
