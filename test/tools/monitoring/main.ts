// `npm run tool -- monitoring`: Prometheus scrapes three store nodes and a mail node under load.
// Every query of the dashboard in examples/monitoring must return data.
//
// Options: --prometheus PROGRAM, --dashboard FILE (another dashboard; several are possible),
// --rules FILE (recording rules that it needs).

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { stringify } from 'yaml';
import { sendOne } from '../../e2e/smtp/client.js';
import { startSink } from '../../e2e/smtp/next-hop.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { queriesOf } from './dashboards.js';

const EXAMPLE_DASHBOARD = 'examples/monitoring/grafana-dashboard.json';
const RANGE = '10s';
const LOAD_MS = 15_000;

const { values: options } = parseArgs({
  options: {
    prometheus: { type: 'string', default: 'prometheus' },
    dashboard: { type: 'string', multiple: true, default: [] },
    rules: { type: 'string', multiple: true, default: [] },
  },
});
if (!hasPrograms(options.prometheus)) process.exit(0);

const [webPort, ...metricsPorts] = await freePorts(4);
const cluster = await Cluster.prepare(
  [1, 2, 3].map(() => [1, 2, 3]),
  (node) => [`-metrics-port=127.0.0.1:${metricsPorts[node]}`, '-maxmemory=3mb'],
  { env: { HELIOS_MAXMEMORY_POLICY: 'allkeys-lru' } },
);
const leader = await cluster.startAll();
const sink = await startSink();
const yaml = join(cluster.directory, 'mail.yaml');
writeFileSync(
  yaml,
  testYaml({ limits: '[{ name: ip, by: client, max: 2, of: messages, per: 1h }]' }),
);
const storeUrl = `valkey://${cluster.ports.map((port) => `127.0.0.1:${port}`).join(',')}`;
const mail = spawnNode({ id: 'mail-1', storeUrl, nextHopPort: sink.port }, yaml);
const { smtp_port: smtpPort, http_port: httpPort } = await registeredPorts('mail-1', leader);

const file = join(cluster.directory, 'prometheus.yml');
const job = (name: string, ports: readonly (number | undefined)[]) => ({
  job_name: name,
  // Add the labels that a Kubernetes scrape would have.
  static_configs: [
    { targets: ports.map((port) => `127.0.0.1:${port}`), labels: { namespace: 'mail' } },
  ],
});
writeFileSync(
  file,
  stringify({
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [
      resolve('examples/monitoring/alerts.yml'),
      ...options.rules.map((one) => resolve(one)),
    ],
    scrape_configs: [job('helios', metricsPorts), job('helios-mail', [httpPort])],
  }),
);
const web = `127.0.0.1:${webPort}`;
const storage = `--storage.tsdb.path=${join(cluster.directory, 'prometheus')}`;
const flags = [`--config.file=${file}`, storage, `--web.listen-address=${web}`];
const prometheus = spawn(options.prometheus, flags, { stdio: 'ignore' });

async function queryPrometheus(query: string): Promise<{ value: [number, string] }[]> {
  const response = await fetch(`http://${web}/api/v1/query?${new URLSearchParams({ query })}`);
  const { data, error } = (await response.json()) as {
    data?: { result: { value: [number, string] }[] };
    error?: string;
  };
  if (data === undefined) throw new Error(`${query}: ${error}`);
  return data.result;
}

/** Generates keys with and without TTLs, hits, misses, evictions, an error and mail. */
async function generateLoad(until: number): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', leader.port, 30_000);
  const value = 'x'.repeat(10_000);
  for (let i = 0; performance.now() < until; i++) {
    await client.call(['SET', `key:${i}`, value]);
    await client.call(['SET', `short:${i}`, 'x', 'PX', i % 2 === 0 ? '500' : '900000']);
    await client.call(['GET', `key:${i}`]);
    await client.call(['GET', `missing:${i}`]);
    if (i % 50 === 0) await ask(leader.port, 'INCR key:0').catch(() => {});
    if (i % 10 === 0) await sendOne(smtpPort, { to: [`b${i}@example.test`] });
    await sleep(5);
  }
  client.close();
}

let missing = 0;
try {
  await eventually('Prometheus answers', async () => (await queryPrometheus('up')).length > 0);
  await generateLoad(performance.now() + LOAD_MS);
  for (const name of [EXAMPLE_DASHBOARD, ...options.dashboard]) {
    const queries = queriesOf(readFileSync(name, 'utf8'), RANGE);
    console.log(`${name}: ${queries.length} queries`);
    for (const query of queries) {
      const result = await queryPrometheus(query);
      if (result.length === 0) missing += 1;
      const values = result.slice(0, 3).map(({ value }) => Number(value[1]).toPrecision(4));
      const shown =
        result.length === 0 ? 'NO DATA' : `${result.length} series: ${values.join(' ')}`;
      console.log(`  ${query.replace(/\s+/g, ' ')}\n    ${shown}`);
    }
  }
} finally {
  await endProcess(prometheus, 'SIGTERM');
  await endProcess(mail, 'SIGKILL');
  await sink.close();
  await cluster.stop();
}
console.log(missing === 0 ? 'all queries have data' : `${missing} queries have no data`);
process.exit(missing === 0 ? 0 : 1);
