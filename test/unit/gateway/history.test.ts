// The merged load history tells whose share it lacks.

import { expect, it } from 'vitest';
import { clusterHistory } from '../../../src/gateway/history.js';
import { CHART_SERIES, SAMPLES_PER_HOUR } from '../../../src/store/server/info/last-hour.js';
import type { Server } from '../../../src/store/server/server.js';

/** The report of a member that has run for this many samples. */
function reportOf(samples: number): string {
  const values = Array.from({ length: SAMPLES_PER_HOUR - 1 }, (_, at) => (at < samples ? 1 : null));
  const series = Object.fromEntries(CHART_SERIES.map((name) => [name, values.toReversed()]));
  return JSON.stringify({ until: 1000, ...series });
}

it('names a member that has restarted, but not one that started a moment later', async () => {
  const reports = new Map(Object.entries({ a: reportOf(50), b: reportOf(49), c: reportOf(0) }));
  const server = { group: { reports: { ask: async () => reports } } } as unknown as Server;
  expect((await clusterHistory(server)).incomplete).toEqual(['c']);
});
