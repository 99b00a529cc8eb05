// Latency percentiles of recent operations, for INFO and metrics. Recording allocates nothing.

const WINDOW_SAMPLES = 2048;

/** Microseconds. `count` includes all operations, the other fields only the latest ones. */
export interface LatencySummary {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

export class LatencyWindow {
  readonly #samples = new Float64Array(WINDOW_SAMPLES);
  readonly #sorted = new Float64Array(WINDOW_SAMPLES);
  #count = 0;

  record(micros: number): void {
    this.#samples[this.#count % WINDOW_SAMPLES] = micros;
    this.#count++;
  }

  summary(): LatencySummary {
    const size = Math.min(this.#count, WINDOW_SAMPLES);
    if (size === 0) return { count: 0, p50: 0, p99: 0, max: 0 };
    this.#sorted.set(this.#samples);
    const sorted = this.#sorted.subarray(0, size).sort();
    const at = (share: number): number => Math.round(sorted[Math.floor((size - 1) * share)]!);
    return { count: this.#count, p50: at(0.5), p99: at(0.99), max: at(1) };
  }
}
