// The difference between the cluster time of a migration's target and that of its source. Expiry
// times are shifted by it, so that a key keeps its TTL.
//
// The target reads its clock at some point during a round trip, so a sample only says that the
// offset lies in an interval as wide as that round trip. A slow reply therefore never replaces an
// estimate that it does not contradict.

export interface ClockSample {
  /** The source's cluster time when it sent the request, and when the reply arrived. */
  readonly sentAt: number;
  readonly receivedAt: number;
  /** The target's cluster time in the reply. */
  readonly remote: number;
}

/** One round trip this fast is enough. On slower links, the fastest of several is used. */
const FAST_ROUND_TRIP_MS = 20;
const SAMPLES_MAX = 5;
/** A slower round trip cannot set the offset. */
const ROUND_TRIP_MS_MAX = 500;
/** The interval between two measurements, and the largest clock step that is tolerated. */
const INTERVAL_MS = 1000;
/** Ms per ms by which two slewing clocks can diverge: each runs at half to double speed. */
const DRIFT_RATE_MAX = 1.5;

export class ClockOffset {
  /** Add this to a time of the source to get the time of the target. */
  ms = 0;
  readonly #monotonic: () => number;
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(monotonic: () => number) {
    this.#monotonic = monotonic;
  }

  get isDue(): boolean {
    return this.#monotonic() - this.#measuredAt >= INTERVAL_MS;
  }

  /** Throws if the offset is unknown, or if a clock has stepped since the last measurement. */
  async measure(sample: () => Promise<ClockSample>): Promise<void> {
    const startedAt = this.#monotonic();
    const isKnown = Number.isFinite(this.#measuredAt);
    let best = await sample();
    for (let count = 1; count < SAMPLES_MAX && roundTripOf(best) > FAST_ROUND_TRIP_MS; count++) {
      if (isKnown && this.#agreesWith(best)) break;
      const next = await sample();
      if (roundTripOf(next) < roundTripOf(best)) best = next;
    }
    if (!this.#agreesWith(best)) this.#setOffsetFrom(best);
    this.#measuredAt = startedAt;
  }

  #agreesWith(sample: ClockSample): boolean {
    return Math.abs(offsetOf(sample) - this.ms) <= roundTripOf(sample) / 2 + 1;
  }

  #setOffsetFrom(sample: ClockSample): void {
    if (roundTripOf(sample) > ROUND_TRIP_MS_MAX) {
      throw new Error('the clocks differ, and the target replies too slowly to measure the offset');
    }
    const offset = offsetOf(sample);
    const drift = DRIFT_RATE_MAX * (this.#monotonic() - this.#measuredAt);
    if (Math.abs(offset - this.ms) > INTERVAL_MS + drift) throw new Error('a clock was changed');
    this.ms = offset;
  }
}

function roundTripOf({ sentAt, receivedAt }: ClockSample): number {
  return Math.abs(receivedAt - sentAt);
}

function offsetOf({ sentAt, receivedAt, remote }: ClockSample): number {
  return Math.round(remote - (sentAt + receivedAt) / 2);
}
