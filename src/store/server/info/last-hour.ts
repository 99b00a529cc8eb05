// One hour of this node's metrics at 10-second resolution, for charts. It takes 9 KB.

import type { Clock } from '../../../platform/clock.js';
import type { GroupView } from '../../replica/group.js';
import type { ServerStats } from '../instruments/stats.js';

export const STEP_SECONDS = 10;
export const STEPS = 360;

/** Requests per second, then median latencies in µs, which only the leader records. */
export const LINES = ['writes', 'reads', 'queue', 'fsync', 'commit', 'apply'] as const;
export type ChartSeries = (typeof LINES)[number];

/** The series in wire format, ending at step `until`. Null marks a missing value. */
export type HourReport = Readonly<Record<ChartSeries, readonly (number | null)[]>> & {
  /** Steps since 1970. */
  readonly until: number;
};

export class LastHour {
  readonly #clock: Clock;
  readonly #group: GroupView;
  readonly #stats: ServerStats;
  /** Ring buffers, indexed by step modulo STEPS. */
  readonly #values = new Map(LINES.map((name) => [name, new Float32Array(STEPS)]));
  #step: number;
  #reads = 0;
  #writes = 0;
  /** Monotonic ms. */
  #since: number;

  constructor(clock: Clock, group: GroupView, stats: ServerStats) {
    this.#clock = clock;
    this.#group = group;
    this.#stats = stats;
    this.#step = this.#now();
    this.#since = clock.monotonic();
    for (const values of this.#values.values()) values.fill(Number.NaN);
  }

  /** To be called several times in a step. */
  sample(): void {
    const step = this.#now();
    if (step === this.#step) return;
    this.#end();
    // Clear the steps skipped by a process pause or a clock change.
    const skipped = step > this.#step ? Math.min(step - this.#step, STEPS) : STEPS;
    for (let at = 0; at < skipped; at++) {
      for (const values of this.#values.values()) values[(step - at) % STEPS] = Number.NaN;
    }
    this.#step = step;
  }

  report(): HourReport {
    const until = this.#step - 1;
    const lines = LINES.map((name) => {
      const values = this.#values.get(name)!;
      const ordered = Array.from(
        { length: STEPS - 1 },
        (_, at) => values[(until + 2 + at) % STEPS]!,
      );
      return [name, ordered.map((value) => (Number.isNaN(value) ? null : Math.round(value)))];
    });
    return { until, ...(Object.fromEntries(lines) as Record<ChartSeries, (number | null)[]>) };
  }

  #now(): number {
    return Math.floor(this.#clock.now() / 1000 / STEP_SECONDS);
  }

  #end(): void {
    const now = this.#clock.monotonic();
    const seconds = Math.max(1, (now - this.#since) / 1000);
    const writes = this.#stats.callsOn('write');
    const reads = this.#stats.callsOn('read');
    this.#note('writes', Math.max(0, writes - this.#writes) / seconds);
    this.#note('reads', Math.max(0, reads - this.#reads) / seconds);
    [this.#writes, this.#reads, this.#since] = [writes, reads, now];
    if (!this.#group.leads) return;
    for (const [name, { count, p50 }] of Object.entries(this.#group.latencies())) {
      if (count > 0) this.#note(name as ChartSeries, p50);
    }
  }

  #note(line: ChartSeries, value: number): void {
    this.#values.get(line)![this.#step % STEPS] = value;
  }
}
