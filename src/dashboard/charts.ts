// Line charts of the last hour: history from the nodes, extended with live samples.

import type { ApiHistory, Member, Overview, WriteStage } from '../gateway/api-types.js';
import { type latency, type rate, timeOfDay } from './format.js';
import uPlot from './uplot.js';

interface Series {
  readonly label: string;
  /** Name of the colour in style.css. */
  readonly color: string;
  readonly value: (overview: Overview) => number | null;
  /** Extracts this series' historical values, one per sampling interval. */
  readonly past: (history: ApiHistory) => readonly (number | null)[];
}

const WINDOW_SECONDS = 3600;
/** Older samples are downsampled to the resolution of the nodes' history. */
const RECENT_SECONDS = 60;
const HEIGHT_PX = 190;

function sumRate(members: readonly Member[], of: 'reads_per_second' | 'writes_per_second'): number {
  return members.reduce((total, { report }) => total + (report?.[of] ?? 0), 0);
}

/** The median latency of a write stage on the leader, in µs. Null if there were no writes. */
function stageLatency(name: WriteStage, { members }: Overview): number | null {
  const measured = members.find((member) => member.is_leader)?.report?.latency_us[name];
  return measured === undefined || measured.count === 0 ? null : measured.p50;
}

/** Subtracts the leader's fsync, which runs concurrently with replication. */
function networkLatency(overview: Overview): number | null {
  const commit = stageLatency('commit', overview);
  return commit === null ? null : Math.max(0, commit - (stageLatency('fsync', overview) ?? 0));
}

function networkLatencyHistory({ commit, fsync }: ApiHistory): (number | null)[] {
  return commit.map((value, at) => (value === null ? null : Math.max(0, value - (fsync[at] ?? 0))));
}

function stageSeries(label: string, color: string, name: WriteStage): Series {
  const value = (overview: Overview): number | null => stageLatency(name, overview);
  return { label, color, value, past: (history) => history[name] };
}

export const OPERATION_SERIES: readonly Series[] = [
  {
    label: 'Writes',
    color: '--line-1',
    past: ({ writes }) => writes,
    value: ({ members }) => sumRate(members, 'writes_per_second'),
  },
  {
    label: 'Reads',
    color: '--line-2',
    past: ({ reads }) => reads,
    value: ({ members }) => sumRate(members, 'reads_per_second'),
  },
];

export const WRITE_STAGE_SERIES: readonly Series[] = [
  stageSeries('Queue', '--line-3', 'queue'),
  stageSeries('Disk', '--line-1', 'fsync'),
  { label: 'Other nodes', color: '--line-2', value: networkLatency, past: networkLatencyHistory },
  stageSeries('Apply', '--line-4', 'apply'),
];

export class Chart {
  readonly #series: readonly Series[];
  readonly #plot: uPlot;
  #times: number[] = [];
  readonly #values: (number | null)[][];
  #resolutionSeconds = 10;

  constructor(
    container: HTMLElement,
    lines: readonly Series[],
    format: typeof rate | typeof latency,
  ) {
    this.#series = lines;
    this.#values = lines.map(() => []);
    this.#plot = new uPlot(plotOptions(container, lines, format), [[], ...this.#values], container);
    new ResizeObserver(() => {
      this.#plot.setSize({ width: container.clientWidth, height: HEIGHT_PX });
    }).observe(container);
    // Colours are resolved at draw time, so redraw when the theme changes.
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
      this.#plot.redraw(false, true);
    });
  }

  /** Loads the history. Call it before the first add(). */
  begin(history: ApiHistory): void {
    const { step, until } = history;
    const past = this.#series.map((line) => line.past(history));
    const length = past[0]?.length ?? 0;
    // Skip the empty period before the cluster started.
    const first = Array.from({ length }, (_, at) => at).find((at) =>
      past.some((values) => (values[at] ?? null) !== null),
    );
    if (first === undefined) return;
    this.#times = Array.from({ length: length - first }, (_, at) => {
      return until - (length - first - 1 - at) * step;
    });
    past.forEach((values, at) => {
      this.#values[at] = values.slice(first);
    });
    this.#resolutionSeconds = step;
  }

  add(overview: Overview): void {
    const now = overview.time / 1000;
    // Another node's clock may be behind.
    if (now <= (this.#times.at(-1) ?? 0)) return;
    this.#times.push(now);
    this.#series.forEach(({ value }, at) => {
      this.#values[at]!.push(value(overview));
    });
    this.#downsample(now - RECENT_SECONDS);
    const from = this.#times.findIndex((time) => time > now - WINDOW_SECONDS);
    for (const column of [this.#times, ...this.#values]) column.splice(0, Math.max(0, from));
    this.#plot.setData([this.#times, ...this.#values]);
    if ((this.#plot.cursor.left ?? -1) < 0) this.#plot.setLegend({ idx: this.#times.length - 1 });
  }

  /** Averages the samples of the last complete interval before `until` into one point. */
  #downsample(until: number): void {
    const stepOf = (time: number): number => Math.floor(time / this.#resolutionSeconds);
    const last = this.#times.findLastIndex((time) => time < until);
    const first = this.#times.findIndex((time) => stepOf(time) === stepOf(this.#times[last] ?? 0));
    // The interval is incomplete, or already a single point.
    if (last <= first || stepOf(this.#times[last + 1] ?? 0) === stepOf(this.#times[last]!)) return;
    const sampleCount = last - first + 1;
    this.#times.splice(first, sampleCount, this.#times[first]!);
    for (const values of this.#values) {
      const known = values.slice(first, last + 1).filter((value) => value !== null);
      const mean = known.reduce((all, value) => all + value, 0) / known.length;
      values.splice(first, sampleCount, known.length === 0 ? null : mean);
    }
  }
}

function plotOptions(
  container: HTMLElement,
  lines: readonly Series[],
  format: (value: number) => string,
): uPlot.Options {
  const color = (name: string) => () => getComputedStyle(container).getPropertyValue(name);
  const axis = { stroke: color('--quiet'), grid: { stroke: color('--rule'), width: 1 } };
  return {
    width: container.clientWidth,
    height: HEIGHT_PX,
    legend: { markers: { width: 0, fill: (_, at) => color(lines[at - 1]?.color ?? '')() } },
    cursor: { y: false, points: { size: 6 } },
    scales: {
      x: { range: (_, from, to) => [Math.min(from ?? to, to - 60), to] },
      y: { range: (_, __, max) => [0, Math.max(1, max * 1.15)] },
    },
    axes: [
      { ...axis, ticks: { show: false }, space: 84, size: 34, gap: 10, values: formatTimeTicks },
      { ...axis, ticks: { show: false }, size: 64, values: (_, ticks) => ticks.map(format) },
    ],
    series: [
      { value: () => '' },
      ...lines.map(({ label, color: name }) => ({
        label,
        stroke: color(name),
        width: 1.75,
        points: { show: false },
        value: (_: uPlot, value: number | null) => (value === null ? '–' : format(value)),
      })),
    ],
  };
}

function formatTimeTicks(_: uPlot, ticks: readonly number[]): string[] {
  return ticks.map((seconds) => timeOfDay(seconds * 1000));
}
