// The last hour of the whole cluster, for charts. Each member keeps its own.

import {
  type HourReport,
  LINES,
  type Line,
  STEP_SECONDS,
  STEPS,
} from '../store/server/info/last-hour.js';
import type { Server } from '../store/server/server.js';
import type { ApiHistory } from './api-types.js';

export const HOUR = 'hour';

export async function clusterHistory({ group }: Server): Promise<ApiHistory> {
  const hours = [...(await group.reports.ask(HOUR)).values()].flatMap(hourIn);
  const until = Math.max(0, ...hours.map((hour) => hour.until));
  const lines = LINES.map((line) => {
    const values = Array.from({ length: STEPS - 1 }, (_, at) =>
      sum(hours.map((hour) => hour[line][at + until - hour.until] ?? null)),
    );
    return [line, values];
  });
  const all = Object.fromEntries(lines) as Record<Line, (number | null)[]>;
  return { step: STEP_SECONDS, until: until * STEP_SECONDS, ...all };
}

/** Nothing for a member of an older version, which answers something else. */
function hourIn(text: string): HourReport[] {
  const report = text === '' ? {} : (JSON.parse(text) as Partial<HourReport>);
  return report.until === undefined ? [] : [report as HourReport];
}

/** Latencies are known by one member at a time. */
function sum(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : known.reduce((all, value) => all + value, 0);
}
