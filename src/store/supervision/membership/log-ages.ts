// Remembers when entries reached this node's log, so that lag can be expressed as a time.

interface Sample {
  /** The last log index when the sample was taken. */
  index: number;
  /** When the sample was taken, in monotonic ms. */
  readonly at: number;
}

const SAMPLES_MAX = 2048;
/** Merge samples whose ages differ by less than this fraction. A year then needs 900 samples. */
const MERGE_AGE_RATIO = 0.02;

export class LogAges {
  #samples: Sample[] = [];

  /** Called periodically with the end of the log. */
  record(lastIndex: number, now: number): void {
    const samples = this.#samples;
    // A new leader may have truncated the log.
    while ((samples.at(-1)?.index ?? 0) > lastIndex) samples.pop();
    if (samples.at(-1)?.index === lastIndex) return;
    samples.push({ index: lastIndex, at: now });
    if (samples.length > SAMPLES_MAX) this.#mergeSamples(now);
  }

  /** Age in ms of the entry after `index`, at most this node's uptime; 0 if there is none. */
  ageAfter(index: number, now: number): number {
    const last = this.#samples.findLastIndex((sample) => sample.index <= index);
    return now - (this.#samples[last + 1]?.at ?? now);
  }

  #mergeSamples(now: number): void {
    const kept: Sample[] = [];
    for (const sample of this.#samples) {
      const previous = kept.at(-1);
      if (
        previous !== undefined &&
        sample.at - previous.at <= MERGE_AGE_RATIO * (now - sample.at)
      ) {
        previous.index = sample.index;
      } else {
        kept.push(sample);
      }
    }
    this.#samples = kept;
  }
}
