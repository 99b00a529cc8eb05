// Remembers when entries reached this node's log, so that lag can be expressed as a time.

interface Sample {
  /** The last entry that arrived at about this time. */
  index: number;
  /** Monotonic ms. */
  readonly at: number;
}

const SAMPLES_MAX = 2048;
/** Samples are merged if their ages differ by less than this fraction. A year then needs 900. */
const PRECISION = 0.02;

export class LogAges {
  #samples: Sample[] = [];

  /** Called periodically with the end of the log. */
  record(lastIndex: number, now: number): void {
    const samples = this.#samples;
    // A new leader may have truncated the log.
    while ((samples.at(-1)?.index ?? 0) > lastIndex) samples.pop();
    if (samples.at(-1)?.index === lastIndex) return;
    samples.push({ index: lastIndex, at: now });
    if (samples.length > SAMPLES_MAX) this.#merge(now);
  }

  /** Age in ms of the entry after `index`, at most this node's uptime; 0 if there is none. */
  ageAfter(index: number, now: number): number {
    const last = this.#samples.findLastIndex((sample) => sample.index <= index);
    return now - (this.#samples[last + 1]?.at ?? now);
  }

  #merge(now: number): void {
    const kept: Sample[] = [];
    for (const sample of this.#samples) {
      const previous = kept.at(-1);
      if (previous !== undefined && sample.at - previous.at <= PRECISION * (now - sample.at)) {
        previous.index = sample.index;
      } else {
        kept.push(sample);
      }
    }
    this.#samples = kept;
  }
}
