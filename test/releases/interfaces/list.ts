// Builds the complete list of a checkout's public interfaces.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Program, Rows } from '../../../src/config/setting.js';
import type { Daemon } from '../../harness/daemon.js';
import { followEvents } from '../../harness/http-api.js';
import { eventually } from '../../harness/waiting.js';
import { type ApiEntry, apiEntry, formatEntry } from './api-entry.js';
import { type Cli, cliEntries } from './cli.js';
import { type Deployment, startDeployment, TOKEN } from './deployment.js';
import { exportEntries, exportedModules } from './exports.js';
import {
  type HttpTarget,
  metricEntries,
  type OpenApi,
  openApiEntries,
  type Request,
  routeEntries,
} from './http.js';
import { fieldsOf } from './json.js';
import { redisEntries } from './redis.js';
import { settingEntries } from './settings.js';

/** Each program, the export with its settings, and its file in each layout, newest first. */
const SETTINGS_TABLES = [
  ['atlasd', 'ATLASD', 'store/settings/atlas-settings.js', 'config/atlas-settings.js'],
  ['smtp', 'MAIL', 'mail/settings/settings.js', 'mail/settings.js', 'smtp/settings.js'],
  ['proxy', 'PROXY', 'mail/proxy/settings.js', 'proxy/settings.js'],
  ['policy', 'POLICY', 'mail/policy/settings.js', 'policy/settings.js'],
  ['cluster', 'CLUSTER', 'cli/cluster-options.js'],
] as const;

/** The package's entry points and their declaration files. */
function librariesOf(root: string): (readonly [name: string, file: string])[] {
  return [...exportedModules(root)].map(([name, file]) => [
    name.replace('./', 'helios-atlas/'),
    join(root, file.replace(/\.js$/, '.d.ts')),
  ]);
}

/** The sorted interface list of the built checkout at `root`. */
export async function listInterfaces(root: string): Promise<string[]> {
  const entries = [...(await staticEntries(root)), ...(await runtimeEntries(root))];
  return entries.map(formatEntry).sort();
}

async function staticEntries(root: string): Promise<ApiEntry[]> {
  const has = (file: string): boolean => existsSync(join(root, 'dist', file));
  const settings = SETTINGS_TABLES.map(async ([program, name, ...files]) => {
    const file = files.find(has);
    if (file === undefined) return [];
    const tables = (await load(root, file)) as Readonly<Record<string, Program<Rows>>>;
    return settingEntries(program, tables[name]!);
  });
  const exports = librariesOf(root).flatMap(([name, file]) => exportEntries(name, file));
  return [...(await Promise.all(settings)).flat(), ...exports];
}

async function load(root: string, file: string): Promise<unknown> {
  return await import(pathToFileURL(join(root, 'dist', file)).href);
}

async function runtimeEntries(root: string): Promise<ApiEntry[]> {
  const deployment = await startDeployment(root);
  try {
    const { client, gatewayPort, metricsPort, node, proxy } = deployment;
    const target = (program: string, port: number, token = ''): HttpTarget => ({
      program,
      port,
      token,
    });
    const gateway = gatewayPort === 0 ? [] : await gatewayEntries(deployment);
    const cli = await cliEntries(await cliOf(root, deployment), jsonSubcommands(deployment));
    return [
      ...gateway,
      ...cli,
      ...(await redisEntries(client)),
      ...(await portEntries(target('atlasd-metrics', metricsPort), METRICS_ROUTES)),
      ...(proxy === null ? [] : await portEntries(target('proxy', proxy.httpPort), METRICS_ROUTES)),
      ...(await portEntries(target('smtp', node.httpPort, TOKEN), mailRoutes(deployment))),
    ];
  } finally {
    await deployment.close();
  }
}

const METRICS_ROUTES: readonly Request[] = ['healthz', 'livez', 'readyz', 'nodes'].map((name) => [
  `GET /${name}`,
]);

/** Lists the routes and metrics of one HTTP listener. */
async function portEntries(target: HttpTarget, requests: readonly Request[]): Promise<ApiEntry[]> {
  const routes = await routeEntries(target, requests);
  const answer = await fetch(`http://127.0.0.1:${target.port}/metrics`);
  return [...routes, ...metricEntries(target.program, await answer.text())];
}

function mailRoutes({ messages: [id, other] }: Deployment): Request[] {
  const filter = { state: 'deferred', from: 'sender@example.org', to: 'example.net', older: '0s' };
  return [
    ...['healthz', 'health/livez', 'readyz', 'health', 'health/readyz'].map(
      (path): Request => [`GET /${path}`],
    ),
    ...['sessions', 'nodes', 'cluster/nodes', 'cluster/status', 'queue'].map(
      (path): Request => [`GET /${path}`],
    ),
    ['GET /queue/messages', { ...filter, limit: 10 }],
    ['GET /queue/summary', { ...filter, by: 'from' }],
    ['GET /queue/messages/{id}', { id }],
    ['GET /queue/messages/{id}/body', { id }],
    ['POST /queue/messages/{id}/retry', { id }],
    ['POST /queue/messages/{id}/hold', { id: other }],
    ['POST /queue/messages/{id}/release', { id: other }],
    ...['hold', 'release', 'retry'].map((verb): Request => [`POST /queue/${verb}?all=true`]),
    ['DELETE /queue/messages/{id}', { id }],
    ['POST /queue/delete?all=true'],
    ['POST /maintenance/enter'],
    ['POST /maintenance/exit'],
  ];
}

async function gatewayEntries({ cluster, gatewayPort: port }: Deployment): Promise<ApiEntry[]> {
  const target = { program: 'gateway', port, token: '' };
  const id = cluster.daemons[1]!.id;
  const address = `127.0.0.1:${cluster.daemons[1]!.raftPort}`;
  const ann = { username: 'ann', password: 'secret of ann' };
  const queue = 'work';
  const jobOf = (last: unknown) => (last as { jobs: Record<string, string>[] }).jobs[0]!;
  const lease = (last: unknown) => {
    const { job_id, id: own, lease_id } = jobOf(last);
    return { job_id: job_id ?? own, lease_id };
  };
  const answers = await routeEntries(target, [
    ['POST /api/v1/auth/register', { ...ann, role: 'admin' }],
    ['POST /api/v1/auth/login', ann],
    ['GET /api/v1/auth/challenge'],
    ['POST /api/v1/auth/code'],
    ['GET /api/v1/auth/me'],
    ['POST /api/v1/auth/logout'],
    ['GET /api/v1/users'],
    ['DELETE /api/v1/users/{username}', { username: 'ann' }],
    ['PUT /api/v1/kv/{key}', { key: 'a', value: 'b', ttl: 100 }],
    ['POST /api/v1/kv/{key}', { key: 'a', value: 'b', ttl: 100 }],
    ['GET /api/v1/kv/{key}', { key: 'a' }],
    ['DELETE /api/v1/kv/{key}', { key: 'a' }],
    ['POST /v1/queues/{queue}/enqueue_batch', { queue, jobs: [{ payload: 1 }, { payload: 2 }] }],
    ['POST /v1/queues/{queue}/enqueue', { queue, payload: 3, headers: { a: 'b' }, max_retries: 1 }],
    ['GET /v1/queues/'],
    ['GET /v1/queues/{queue}/stats', { queue }],
    ['GET /v1/queues/{queue}/jobs', { queue, limit: 1 }],
    (last) => ['GET /v1/queues/{queue}/jobs/{id}', { queue, id: jobOf(last).id }],
    ['POST /v1/queues/{queue}/lease', { queue, max_jobs: 1 }],
    (last) => ['POST /v1/extend', { ...lease(last), visibility_ms: 60_000 }],
    ['POST /v1/queues/{queue}/lease', { queue, max_jobs: 1 }],
    (last) => ['POST /v1/ack', lease(last)],
    ['POST /v1/queues/{queue}/lease', { queue, max_jobs: 1 }],
    (last) => ['POST /v1/nack', { ...lease(last), reason: 'no' }],
    ['GET /v1/queues/{queue}/dlq', { queue }],
    ['POST /v1/queues/{queue}/dlq/replay', { queue }],
    ['POST /v1/queues/{queue}/lease', { queue, max_jobs: 1 }],
    (last) => ['POST /v1/ack_batch', { leases: [lease(last)] }],
    ['POST /v1/queues/{queue}/dlq/purge', { queue }],
    ['POST /v1/queues/{queue}/pause', { queue }],
    ['POST /v1/queues/{queue}/resume', { queue }],
    ['POST /v1/queues/{queue}/rate_limit', { queue, capacity: 100, refill_rate: 100 }],
    ['GET /v1/queues/{queue}/rate_limit', { queue }],
    ['POST /v1/queues/{queue}/enqueue', { queue, payload: 4 }],
    (last) => [
      'DELETE /v1/queues/{queue}/jobs/{id}',
      { queue, id: (last as { job_id: string }).job_id },
    ],
    [
      'PUT /v1/queues/{queue}/schedules/{name}',
      { queue, name: 'a', payload: 5, cron: '0 3 * * *' },
    ],
    ['GET /v1/queues/{queue}/schedules', { queue }],
    ['DELETE /v1/queues/{queue}/schedules/{name}', { queue, name: 'a' }],
    ['POST /admin/cluster/peers', { id, address }],
    ['GET /v1/cluster/info'],
    ['GET /v1/cluster/members'],
    ['GET /v1/cluster/sharding', { queue }],
    ['GET /v1/overview'],
    ['GET /admin/cluster/peers'],
    ['GET /admin/audit', { count: 1 }],
    ['GET /admin/cluster/status'],
    ['POST /admin/cluster/snapshot'],
    ['POST /admin/config/reload'],
    ['GET /v1/mail/nodes'],
    ['POST /v1/mail/nodes/{node}/maintenance/enter', { node: 'mail-1' }],
    ['POST /v1/mail/nodes/{node}/maintenance/exit', { node: 'mail-1' }],
    ['GET /v1/limits'],
    ['GET /healthz'],
  ]);
  const document = (await (await fetch(`http://127.0.0.1:${port}/openapi.json`)).json()) as OpenApi;
  const given = new Map(answers.map((each) => [each.name, each.facts.get('answers')]));
  const routes = openApiEntries('gateway', document).map(({ name, facts }) => {
    const fields = given.get(name);
    return { name, facts: fields === undefined ? facts : new Map([...facts, ['answers', fields]]) };
  });
  return [...routes, ...(await eventEntries(cluster.daemons[0]!))];
}

/** Relies on past events being replayed to a new listener. They include no leader change. */
async function eventEntries(daemon: Daemon): Promise<ApiEntry[]> {
  const kinds = ['action', 'member', 'snapshot'];
  const controller = new AbortController();
  const events = await followEvents(daemon, controller.signal);
  const dataOf = (kind: string): unknown[] =>
    events.filter(({ name }) => name === kind).map(({ data }) => data);
  await eventually('all events', () => kinds.every((kind) => dataOf(kind).length > 0));
  controller.abort();
  return kinds.map((kind) =>
    apiEntry(`gateway event ${kind}`, { answers: dataOf(kind).flatMap((data) => fieldsOf(data)) }),
  );
}

interface CliModule {
  readonly runCli?: (args: readonly string[], terminal: object) => Promise<number>;
}

async function cliOf(root: string, { cluster }: Deployment): Promise<Cli> {
  const { runCli } = (await load(root, 'cli/admin/program.js')) as CliModule;
  return async (args) => {
    const lines: string[] = [];
    const port = args.includes('--help') ? [] : ['--port', String(cluster.daemons[0]!.port)];
    await runCli!([...port, ...args], {
      out: (line: string) => lines.push(line),
      error: (line: string) => process.stderr.write(`${args.join(' ')}: ${line}\n`),
      write: () => true,
      isScreen: false,
      env: {},
      password: '',
    });
    return lines;
  };
}

function jsonSubcommands({ messages: [id] }: Deployment): string[][] {
  return [
    ['status'],
    ['doctor'],
    ['listpeers'],
    ['listnodes'],
    ['clusterstats'],
    ['smtp', 'list'],
    ['smtp', 'limits'],
    ['queue', 'list'],
    ['queue', 'summary'],
    ['queue', 'show', id],
    ['jobs', 'list'],
    ['jobs', 'stats', 'work'],
    ['jobs', 'show', 'work'],
    ['jobs', 'dead', 'work'],
  ];
}
