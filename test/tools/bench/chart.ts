// `npm run bench -- --chart`: draws the chart of the README and the performance page. The figures
// are saved beside it, so that one benchmark can be repeated without the others.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { IS_VALKEY, REDIS_VERSION } from '../../harness/redis-server.js';
import { REPOSITORY } from '../../harness/repository.js';
import { APPLICATIONS } from './app-rows.js';
import type { Figure } from './figure.js';

interface Panel {
  readonly title: string;
  select(figures: readonly Figure[]): Figure[];
}

interface ChartData {
  readonly reference: string;
  readonly machine: string;
  /** By benchmark: whether other programs were competing for the CPU. */
  readonly wasBusy: Record<string, boolean>;
  readonly figures: Record<string, readonly Figure[]>;
}

const CHARTED_APPLICATIONS = ['bullmq-backlog', 'bullmq-one-job', 'web-requests'];

const PANELS: Readonly<Record<string, Panel>> = {
  apps: {
    title: 'Applications, against asynchronous replicas',
    select: (figures) =>
      CHARTED_APPLICATIONS.flatMap((name) =>
        figures.filter(({ what }) => what === APPLICATIONS[name]!.what),
      ),
  },
  pipelined: {
    title: '50 pipelining clients, three nodes',
    select: (figures) => withSuffix(figures, ', pipeline 16'),
  },
  'one-client': {
    title: 'One client, three nodes: median latency',
    select: (figures) => withSuffix(figures, ', median latency'),
  },
  commands: { title: 'CPU time per command, one node', select: bestMeanAndWorst },
};
export const CHART_BENCHMARKS = Object.keys(PANELS);

const DATA_FILE = join(REPOSITORY, 'docs/performance.json');
const CHART_FILE = join(REPOSITORY, 'docs/performance.svg');
const WAS_BUSY_AT_START = loadavg()[0]! > 2 * cpus().length;
const WIDTH = 840;
const LINE = 24;
const X = { label: 20, ours: 310, base: 410, bar: 440 };
const BAR_WIDTH_MAX = 330;

export function updateChart(benchmark: string, figures: readonly Figure[]): void {
  const reference = `${IS_VALKEY ? 'Valkey' : 'Redis'} ${REDIS_VERSION}`;
  const machine = `${cpus().length} cores (${cpus()[0]!.model}), Node ${process.versions.node}`;
  const saved = existsSync(DATA_FILE)
    ? (JSON.parse(readFileSync(DATA_FILE, 'utf8')) as ChartData)
    : null;
  const isComparable = saved?.reference === reference && saved.machine === machine;
  const data: ChartData = isComparable ? saved : { reference, machine, wasBusy: {}, figures: {} };
  data.wasBusy[benchmark] = WAS_BUSY_AT_START;
  data.figures[benchmark] = figures.map(({ what, unit, ours, base }) => ({
    what,
    unit,
    ours: Number(ours.toPrecision(4)),
    base: Number(base.toPrecision(4)),
  }));
  writeFileSync(DATA_FILE, `${JSON.stringify(data, null, 2)}\n`);
  const missing = CHART_BENCHMARKS.filter((name) => !(name in data.figures));
  if (missing.length > 0) console.log(`(the chart still needs ${missing.join(' and ')})`);
  else writeFileSync(CHART_FILE, drawChart(data));
}

function withSuffix(figures: readonly Figure[], suffix: string): Figure[] {
  return figures
    .filter(({ what }) => what.endsWith(suffix))
    .map((figure) => ({ ...figure, what: figure.what.slice(0, -suffix.length) }));
}

/** The last figure is the mean. */
function bestMeanAndWorst(figures: readonly Figure[]): Figure[] {
  const rows = figures.slice(0, -1).sort((a, b) => timeRatio(a) - timeRatio(b));
  const named = (rank: string, row: Figure): Figure => ({ ...row, what: `${rank}: ${row.what}` });
  return [named('best', rows[0]!), figures.at(-1)!, named('worst', rows.at(-1)!)];
}

function timeRatio({ unit, ours, base }: Figure): number {
  return unit === '/s' ? base / ours : ours / base;
}

function drawChart({ reference, machine, wasBusy, figures }: ChartData): string {
  const panels = Object.entries(PANELS).map(([name, { title, select }]) => ({
    title: wasBusy[name] ? `${title} (busy host)` : title,
    rows: select(figures[name]!),
  }));
  const ratios = panels.flatMap(({ rows }) => rows.map(timeRatio));
  const least = Math.min(0.5, ...ratios);
  const scale = BAR_WIDTH_MAX / Math.log(Math.max(2, ...ratios) / least);
  const xOf = (ratio: number): number => Math.round(X.bar + scale * Math.log(ratio / least));
  let y = 30;
  const elements = [
    text(X.ours, y, 'Helios', 'bold right'),
    text(X.base, y, reference, 'bold right'),
    text(X.bar, y, 'Relative time per operation (log scale)', 'bold'),
  ];
  for (const { title, rows } of panels) {
    y += 1.5 * LINE;
    elements.push(text(X.label, y, title, 'bold'));
    for (const row of rows) {
      y += LINE;
      elements.push(...drawRow(row, y, xOf));
    }
  }
  const parity = xOf(1);
  const height = y + 3 * LINE;
  const guarantees =
    'Helios reads are linearizable. A durable SET waits for fsync and one replica on both sides.';
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" viewBox="0 0 ${WIDTH} ${height}">`,
    `<title>Helios beside ${reference}</title>`,
    '<style>text { font: 14px Helvetica, Arial, sans-serif; fill: #1f2328 }',
    '.bold { font-weight: bold } .right { text-anchor: end }',
    '.note { font-size: 12px; fill: #59636e }</style>',
    '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
    ...elements,
    `<path d="M${parity} 50V${y + 10}" stroke="#1f2328" stroke-dasharray="3"/>`,
    text(parity - 6, 60, 'faster', 'note right'),
    text(parity + 6, 60, `slower than ${reference}`, 'note'),
    text(X.label, height - 34, guarantees, 'note'),
    text(X.label, height - 16, `All servers and clients share ${machine}.`, 'note'),
    '</svg>\n',
  ].join('\n');
}

function drawRow(row: Figure, y: number, xOf: (ratio: number) => number): string[] {
  const ratio = timeRatio(row);
  const left = xOf(Math.min(ratio, 1));
  const right = xOf(Math.max(ratio, 1));
  const color = ratio <= 1 ? '#2f81c7' : '#e8a04c';
  return [
    text(X.label, y, row.what),
    text(X.ours, y, quantity(row.ours, row.unit), 'right'),
    text(X.base, y, quantity(row.base, row.unit), 'right'),
    `<rect x="${left}" y="${y - 13}" width="${right - left}" height="16" fill="${color}"/>`,
    text(right + 6, y, `${rounded(ratio)}×`),
  ];
}

function quantity(value: number, unit: string): string {
  return rounded(value) + (unit === '/s' ? unit : ` ${unit.replace('us', 'µs')}`);
}

function rounded(value: number): string {
  return value.toLocaleString('en', { minimumSignificantDigits: 2, maximumSignificantDigits: 2 });
}

function text(x: number, y: number, content: string, style = ''): string {
  return `<text x="${x}" y="${y}"${style && ` class="${style}"`}>${content}</text>`;
}
