// A line chart of time series.

import { useLayoutEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { timeOfDay } from '../format.js';

export interface ChartLine {
  readonly label: string;
  /** Name of the colour in style.css. */
  readonly color: string;
  /** One value per time. Null marks a gap. */
  readonly values: readonly (number | null)[];
}

interface ChartProps {
  /** Unix times in seconds, ascending. */
  readonly times: readonly number[];
  /** Labels and colours must not change while the chart is mounted. */
  readonly lines: readonly ChartLine[];
  readonly format: (value: number) => string;
}

const HEIGHT_PX = 160;
const DAY_SECONDS = 86_400;

export function Chart(props: ChartProps) {
  const { times, lines } = props;
  const ref = useRef<HTMLDivElement>(null);
  const plotRef = useRef<uPlot | null>(null);
  useLayoutEffect(() => {
    const container = ref.current!;
    const plot = new uPlot(plotOptions(container, props), [[], ...lines.map(() => [])], container);
    plotRef.current = plot;
    const observer = new ResizeObserver(() =>
      plot.setSize({ width: container.clientWidth, height: HEIGHT_PX }),
    );
    observer.observe(container);
    // Colours are resolved at draw time, so redraw when the theme changes.
    const theme = matchMedia('(prefers-color-scheme: dark)');
    theme.onchange = () => plot.redraw(false, true);
    return () => {
      theme.onchange = null;
      observer.disconnect();
      plot.destroy();
    };
  }, []);
  useLayoutEffect(() => {
    const plot = plotRef.current!;
    plot.setData([[...times], ...lines.map(({ values }) => [...values])]);
    if (times.length > 0 && (plot.cursor.left ?? -1) < 0) plot.setLegend({ idx: times.length - 1 });
  });
  return <div class="chart" ref={ref} />;
}

function plotOptions(container: HTMLElement, { lines, format }: ChartProps): uPlot.Options {
  const color =
    (name: string, alpha = '') =>
    () =>
      getComputedStyle(container).getPropertyValue(name) + alpha;
  const axis = {
    stroke: color('--quiet'),
    font: `11px ${getComputedStyle(container).fontFamily}`,
    ticks: { show: false },
  };
  return {
    width: container.clientWidth,
    height: HEIGHT_PX,
    legend: { markers: { width: 0, fill: (_, at) => `var(${lines[at - 1]?.color})` } },
    cursor: { y: false, points: { size: 6 }, drag: { x: false } },
    scales: {
      x: { range: timeRange },
      y: { range: (_, __, max) => [0, Math.max(4, max * 1.15)] },
    },
    axes: [
      { ...axis, grid: { show: false }, space: 84, size: 28, gap: 10, values: formatTimeTicks },
      {
        ...axis,
        grid: { stroke: color('--rule'), width: 1 },
        size: 54,
        space: 26,
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      { value: () => '' },
      ...lines.map((line) => ({
        label: line.label,
        stroke: color(line.color),
        fill: color(line.color, '14'),
        width: 1.75,
        points: { show: false },
        value: (_: uPlot, value: number | null) => (value === null ? '–' : format(value)),
      })),
    ],
  };
}

/** Shows at least a minute. */
function timeRange({ data: [times] }: uPlot): [number, number] {
  const last = times[times.length - 1] ?? Date.now() / 1000;
  return [Math.min(times[0] ?? last, last - 60), last];
}

function formatTimeTicks(_: uPlot, ticks: readonly number[]): string[] {
  const step = (ticks[1] ?? 0) - (ticks[0] ?? 0);
  return ticks.map((seconds) => {
    const date = new Date(seconds * 1000);
    const time = timeOfDay(date.getTime());
    if (step >= DAY_SECONDS || time === '00:00:00')
      return date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' });
    return step >= 60 ? time.slice(0, 5) : time;
  });
}
