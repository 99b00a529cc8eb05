// Merges the members' statistics of the last hour, for the dashboard's charts.

import {
  CHART_SERIES,
  type ChartSeries,
  type HourReport,
  SAMPLES_PER_HOUR,
  STEP_SECONDS,
} from '../store/server/info/last-hour.js';
import type { Server } from '../store/server/server.js';
import type { ApiHistory } from './api-types.js';

export const LAST_HOUR_TOPIC = 'hour';

export async function clusterHistory({ group }: Server): Promise<ApiHistory> {
  const hours = [...(await group.reports.ask(LAST_HOUR_TOPIC)).values()].flatMap(parseHourReport);
  const until = Math.max(0, ...hours.map((hour) => hour.until));
  const lines = CHART_SERIES.map((line) => {
    const values = Array.from({ length: SAMPLES_PER_HOUR - 1 }, (_, at) =>
      sum(hours.map((hour) => hour[line][at + until - hour.until] ?? null)),
    );
    return [line, values];
  });
  const all = Object.fromEntries(lines) as Record<ChartSeries, (number | null)[]>;
  return { step: STEP_SECONDS, until: until * STEP_SECONDS, ...all };
}

/** The text is empty if the member has not answered. */
function parseHourReport(text: string): HourReport[] {
  return text === '' ? [] : [JSON.parse(text) as HourReport];
}

/** Summing also works for latencies, because only one member reports them at a time. */
function sum(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : known.reduce((all, value) => all + value, 0);
}
