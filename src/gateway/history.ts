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
/** The members of a new cluster start within this many samples of each other. */
const START_SAMPLES = 2;

export async function clusterHistory({ group }: Server): Promise<ApiHistory> {
  const hours = [...(await group.reports.ask(LAST_HOUR_TOPIC))].flatMap(parseHourReport);
  const until = Math.max(0, ...hours.map((hour) => hour.until));
  const lines = CHART_SERIES.map((line) => {
    const values = Array.from({ length: SAMPLES_PER_HOUR - 1 }, (_, at) =>
      sum(hours.map((hour) => hour[line][at + until - hour.until] ?? null)),
    );
    return [line, values];
  });
  const all = Object.fromEntries(lines) as Record<ChartSeries, (number | null)[]>;
  const firstSample = (values: readonly (number | null)[]): number => {
    const at = values.findIndex((value) => value !== null);
    return at < 0 ? values.length : at;
  };
  const incomplete = hours
    .filter((hour) => firstSample(hour.writes) > firstSample(all.writes) + START_SAMPLES)
    .map(({ id }) => id);
  return { step: STEP_SECONDS, until: until * STEP_SECONDS, incomplete, ...all };
}

/** The text is empty if the member has not answered. */
function parseHourReport([id, text]: [string, string]): (HourReport & { id: string })[] {
  return text === '' ? [] : [{ ...(JSON.parse(text) as HourReport), id }];
}

/** Summing also works for latencies, because only one member reports them at a time. */
function sum(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : known.reduce((all, value) => all + value, 0);
}
