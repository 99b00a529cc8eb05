// A metric definition: name, type, help text, and a function that reads its values at each scrape.

import { assert } from '../../base/assert.js';
import type { GroupStatus, Latencies, MembershipStatus } from '../replica/group.js';
import type { Server } from '../server/server.js';

/** Data of one scrape. Status, membership and INFO are read once for all metrics. */
export interface ScrapeData {
  readonly server: Server;
  readonly status: GroupStatus;
  readonly membership: MembershipStatus;
  readonly latencies: Latencies;
  /** The fields of INFO without arguments. */
  readonly info: ReadonlyMap<string, string | number>;
}

export type Labels = Readonly<Record<string, string>>;

/** Emits one sample. `part` is a name suffix such as `_count`, for summaries and histograms. */
export type Emit = (value: number, labels?: Labels, part?: string) => void;

export interface MetricRow {
  readonly name: string;
  readonly help: string;
  readonly kind: 'gauge' | 'counter' | 'summary' | 'histogram';
  readonly read: (sample: ScrapeData, emit: Emit) => void;
}

type ValueReader = (sample: ScrapeData) => number;

export function gauge(name: string, help: string, value: ValueReader): MetricRow {
  return { name, help, kind: 'gauge', read: (sample, emit) => emit(value(sample)) };
}

export function counter(name: string, help: string, value: ValueReader): MetricRow {
  return { name, help, kind: 'counter', read: (sample, emit) => emit(value(sample)) };
}

/** A metric whose value is a field that INFO always has. */
export function infoGauge(name: string, help: string, field: string): MetricRow {
  return gauge(name, help, ({ info }) => {
    assert(info.has(field), `INFO has the field ${field}`);
    return Number(info.get(field));
  });
}

export function infoCounter(name: string, help: string, field: string): MetricRow {
  return { ...infoGauge(name, help, field), kind: 'counter' };
}

/** Renders the metric in the Prometheus text format. */
export function renderMetric({ name, help, kind, read }: MetricRow, sample: ScrapeData): string {
  const lines = [`# HELP ${name} ${help}`, `# TYPE ${name} ${kind}`];
  read(sample, (value, labels = {}, part = '') => {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escapeLabel(text)}"`);
    const list = pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
    lines.push(`${name}${part}${list} ${value}`);
  });
  return `${lines.join('\n')}\n`;
}

function escapeLabel(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('"', '\\"');
}
