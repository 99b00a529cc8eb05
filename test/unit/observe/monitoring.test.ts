// Checks the metrics and alert rules with promtool, and that the dashboard uses only existing
// metrics. `npm run tool -- monitoring` runs the dashboard's queries.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { EMPTY_VIEW } from '../../../src/client/coordination/view.js';
import { PolicyMetrics } from '../../../src/mail/policy/metrics.js';
import { ProxyMetrics } from '../../../src/mail/proxy/metrics.js';
import { addClusterMetrics } from '../../../src/mail/status/cluster-status.js';
import { addHistoryMetrics } from '../../../src/mail/telemetry/history-metrics.js';
import {
  addCapacityMetrics,
  addErasureMetric,
  SmtpMetrics,
} from '../../../src/mail/telemetry/metrics.js';
import { addBacklogMetrics, addKeptMetrics } from '../../../src/mail/telemetry/queue-metrics.js';
import { metricsText } from '../../../src/observe/metrics-text.js';
import { Metrics } from '../../../src/store/metrics/metrics.js';
import { hasPrograms, run } from '../../harness/programs.js';
import { queriesOf } from '../../tools/monitoring/dashboards.js';
import { FakeServer } from '../store/server/fake-server.js';

function mailMetricsText(): Promise<string> {
  const metrics = new SmtpMetrics('mail-1');
  metrics.watch({
    storeUp: () => false,
    activeConnections: () => 1,
    activeDeliveries: () => 1,
    depth: () => Promise.reject(new Error('not connected')),
  });
  addBacklogMetrics(metrics.registry, async () => null);
  addKeptMetrics(metrics.registry, async () => null);
  addErasureMetric(metrics.registry, () => 0);
  addCapacityMetrics(metrics.registry, () => ({
    bytes: 0,
    maxBytes: 0,
    refusal: '',
    refusesAll: false,
  }));
  addHistoryMetrics(
    metrics.registry,
    { bytes: async () => 0, unrecorded: async () => 0 },
    () => [],
  );
  addClusterMetrics(metrics.registry, () => EMPTY_VIEW);
  return metricsText(metrics.registry);
}

const PROGRAMS: Readonly<Record<string, () => Promise<string>>> = {
  'helios-atlasd': () => new Metrics(new FakeServer()).withProcessMetrics().text(),
  'helios-smtp': mailMetricsText,
  'helios-proxy': () => metricsText(new ProxyMetrics({ nodes: [] }, () => 1).registry),
  'helios-policy': () => {
    const sources = { storeUp: () => true, connections: () => 1 };
    return metricsText(new PolicyMetrics('policy-1', sources).registry);
  },
};

describe.skipIf(!hasPrograms('promtool'))('promtool', () => {
  it.each(Object.keys(PROGRAMS))('accepts the metrics of %s', async (program) => {
    const input = await PROGRAMS[program]!();
    expect(await run('promtool', ['check', 'metrics'], { input })).toMatchObject({
      output: '',
      code: 0,
    });
  });

  it('confirms that each alert fires on its condition', async () => {
    const { code, output } = await run('promtool', [
      'test',
      'rules',
      'test/tools/monitoring/alerts.yml',
    ]);
    expect(code, output).toBe(0);
  });
});

it('the dashboard and the alerts use only metrics that exist', async () => {
  const texts = await Promise.all([PROGRAMS['helios-atlasd']!(), mailMetricsText()]);
  const names = new Set([...texts.join('').matchAll(/^# TYPE (\w+)/gm)].map(([, name]) => name));
  const dashboard = readFileSync('examples/monitoring/grafana-dashboard.json', 'utf8');
  const alerts = readFileSync('examples/monitoring/alerts.yml', 'utf8').match(/expr: [^:]+/g) ?? [];
  const queriedMetrics = [...queriesOf(dashboard, '1m'), ...alerts].flatMap(
    (query) => query.match(/\b\w+(?=\{(?:job|instance)\b)/g) ?? [],
  );
  expect(queriedMetrics.length).toBeGreaterThan(50);
  const missing = queriedMetrics.filter(
    (name) => name !== 'up' && !names.has(name.replace(/_bucket$/, '')),
  );
  expect(missing).toEqual([]);
});
