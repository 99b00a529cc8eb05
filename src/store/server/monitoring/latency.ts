// Latencies: events that took longer than a threshold (LATENCY), and histograms of the run times of
// commands (LATENCY HISTOGRAM, INFO latencystats). All of it has a fixed size.

import type { Settings } from '../settings/settings.js';

export type LatencyEvent = 'command' | 'fast-command';

export interface LatencySample {
  /** Seconds since 1970. */
  readonly time: number;
  /** ms. */
  latency: number;
}

const SAMPLES_MAX = 160;

interface Series {
  samples: LatencySample[];
  max: number;
}

/** Keeps recent samples above the threshold for each event, one maximum per second. */
export class LatencyMonitor {
  readonly #settings: Settings;
  readonly #series = new Map<string, Series>();

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  get enabled(): boolean {
    return this.#settings.values.latencyMonitorThreshold > 0;
  }

  /** Keeps `ms` if it reaches the threshold. `now`: ms since 1970. */
  note(event: LatencyEvent, ms: number, now: number): void {
    const threshold = this.#settings.values.latencyMonitorThreshold;
    if (threshold === 0 || ms < threshold) return;
    const time = Math.floor(now / 1000);
    const latency = Math.round(ms);
    const series = this.#series.getOrInsertComputed(event, () => ({ samples: [], max: 0 }));
    series.max = Math.max(series.max, latency);
    const last = series.samples.at(-1);
    if (last?.time === time) {
      last.latency = Math.max(last.latency, latency);
      return;
    }
    series.samples.push({ time, latency });
    if (series.samples.length > SAMPLES_MAX) series.samples.shift();
  }

  /** Events that have samples, in order of first occurrence. */
  events(): { event: string; last: LatencySample; max: number }[] {
    return [...this.#series].map(([event, { samples, max }]) => {
      return { event, last: samples.at(-1)!, max };
    });
  }

  /** Oldest first; empty for an unknown event. */
  history(event: string): readonly LatencySample[] {
    return this.#series.get(event)?.samples ?? [];
  }

  /** Deletes the samples of these events, or of all; returns how many events had some. */
  reset(events: readonly string[]): number {
    if (events.length > 0) return events.filter((event) => this.#series.delete(event)).length;
    const count = this.#series.size;
    this.#series.clear();
    return count;
  }
}

/** Buckets per power of two. A percentile's relative error is at most 1 / SUB_BUCKETS. */
const SUB_BUCKETS = 16;
/** Longer durations count as 2^30 microseconds, about 18 minutes. */
const EXPONENT_MAX = 30;

/** Counts durations in buckets whose width grows with the value. Takes about 2 kB. */
export class LatencyHistogram {
  readonly #counts = new Uint32Array(SUB_BUCKETS * (EXPONENT_MAX - 2));
  count = 0;

  record(micros: number): void {
    this.#counts[bucketOf(micros)]!++;
    this.count++;
  }

  /** In microseconds; 0 without any durations. */
  percentile(percent: number): number {
    const wanted = Math.max(1, Math.ceil((this.count * percent) / 100));
    let seen = 0;
    for (let bucket = 0; bucket < this.#counts.length; bucket++) {
      seen += this.#counts[bucket]!;
      if (this.count > 0 && seen >= wanted) return upperBoundOf(bucket);
    }
    return 0;
  }

  /** Cumulative counts at each power of two, without leading empty buckets. */
  cumulative(): [micros: number, count: number][] {
    const rows: [number, number][] = [];
    let bucket = 0;
    let seen = 0;
    for (let limit = 1; seen < this.count; limit *= 2) {
      while (bucket < this.#counts.length && upperBoundOf(bucket) <= limit)
        seen += this.#counts[bucket++]!;
      if (bucket === this.#counts.length) seen = this.count;
      if (seen > 0) rows.push([limit, seen]);
    }
    return rows;
  }

  reset(): void {
    this.#counts.fill(0);
    this.count = 0;
  }
}

/** Values below SUB_BUCKETS have a bucket each. */
function bucketOf(micros: number): number {
  const value = Math.min(Math.max(0, Math.ceil(micros)), 2 ** EXPONENT_MAX - 1);
  if (value < SUB_BUCKETS) return value;
  const exponent = 31 - Math.clz32(value);
  const shift = exponent - 4;
  return (shift + 1) * SUB_BUCKETS + ((value >>> shift) - SUB_BUCKETS);
}

function upperBoundOf(bucket: number): number {
  if (bucket < SUB_BUCKETS) return bucket;
  const shift = Math.floor(bucket / SUB_BUCKETS) - 1;
  return (SUB_BUCKETS + (bucket % SUB_BUCKETS) + 1) * 2 ** shift - 1;
}
