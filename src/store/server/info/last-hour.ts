// One hour of this node's metrics at 10-second resolution, for charts. It takes 9 KB.

import type { Clock } from '../../../platform/time/clock.js';
import type { GroupView } from '../../replica/group.js';
import type { ServerStats } from '../monitoring/stats.js';

export const STEP_SECONDS = 10;
export const SAMPLES_PER_HOUR = 360;

/** Requests per second, then median latencies in µs, which only the leader records. */
export const CHART_SERIES = ['writes', 'reads', 'queue', 'fsync', 'commit', 'apply'] as const;
export type ChartSeries = (typeof CHART_SERIES)[number];

/** The series in wire format, ending at interval `until`. Null marks a missing value. */
export type HourReport = Readonly<Record<ChartSeries, readonly (number | null)[]>> & {
  /** Unix time in units of 10 seconds. */
  readonly until: number;
};

export class LastHour {
  readonly #clock: Clock;
  readonly #group: GroupView;
  readonly #stats: ServerStats;
  /** One ring buffer per chart line, with a value for each 10-second interval. */
  readonly #series = new Map(
    CHART_SERIES.map((name) => [name, new Float32Array(SAMPLES_PER_HOUR)]),
  );
  #currentInterval: number;
  #readsAtStart = 0;
  #writesAtStart = 0;
  /** When the current interval began, in monotonic ms. */
  #startedAt: number;

  constructor(clock: Clock, group: GroupView, stats: ServerStats) {
    this.#clock = clock;
    this.#group = group;
    this.#stats = stats;
    this.#currentInterval = this.#intervalNow();
    this.#startedAt = clock.monotonic();
    for (const values of this.#series.values()) values.fill(Number.NaN);
  }

  /** Records the values of an interval once it has ended. Call every few seconds. */
  sample(): void {
    const step = this.#intervalNow();
    if (step === this.#currentInterval) return;
    this.#closeInterval();
    // Clear the intervals skipped by a process pause or a clock change.
    const skipped =
      step > this.#currentInterval
        ? Math.min(step - this.#currentInterval, SAMPLES_PER_HOUR)
        : SAMPLES_PER_HOUR;
    for (let at = 0; at < skipped; at++) {
      for (const values of this.#series.values())
        values[(step - at) % SAMPLES_PER_HOUR] = Number.NaN;
    }
    this.#currentInterval = step;
  }

  report(): HourReport {
    const until = this.#currentInterval - 1;
    const lines = CHART_SERIES.map((name) => {
      const values = this.#series.get(name)!;
      const ordered = Array.from(
        { length: SAMPLES_PER_HOUR - 1 },
        (_, at) => values[(until + 2 + at) % SAMPLES_PER_HOUR]!,
      );
      return [name, ordered.map((value) => (Number.isNaN(value) ? null : Math.round(value)))];
    });
    return { until, ...(Object.fromEntries(lines) as Record<ChartSeries, (number | null)[]>) };
  }

  #intervalNow(): number {
    return Math.floor(this.#clock.now() / 1000 / STEP_SECONDS);
  }

  #closeInterval(): void {
    const now = this.#clock.monotonic();
    const seconds = Math.max(1, (now - this.#startedAt) / 1000);
    const writes = this.#stats.callsOn('write');
    const reads = this.#stats.callsOn('read');
    this.#recordValue('writes', Math.max(0, writes - this.#writesAtStart) / seconds);
    this.#recordValue('reads', Math.max(0, reads - this.#readsAtStart) / seconds);
    [this.#writesAtStart, this.#readsAtStart, this.#startedAt] = [writes, reads, now];
    if (!this.#group.leads) return;
    for (const [name, { count, p50 }] of Object.entries(this.#group.latencies())) {
      if (count > 0) this.#recordValue(name as ChartSeries, p50);
    }
  }

  #recordValue(line: ChartSeries, value: number): void {
    this.#series.get(line)![this.#currentInterval % SAMPLES_PER_HOUR] = value;
  }
}
