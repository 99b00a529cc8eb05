// The settings of helios-proxy. Settings in common with mail nodes reuse their definitions.

import { choice, duration, integer, optional, text } from '../../config/kinds.js';
import { defineProgram, type Rows, setting, type Values } from '../../config/setting.js';
import { mailSettings, storeSettings } from '../settings/settings.js';
import { CREDENTIAL_SETTINGS } from '../settings/store-reload.js';

const { ratePrefix: _, ...connectionSettings } = storeSettings;
const { smtpHost, maxMessageBytes, idleTimeoutMs, tlsCert, tlsKey } = mailSettings;
const { proxyFrom, metricsHost, logLevel, logFormat } = mailSettings;

const RELOADABLE: readonly string[] = [
  ...CREDENTIAL_SETTINGS,
  'tlsCert',
  'tlsKey',
  'listSecrets',
  'logLevel',
];

/** The proxy reloads only `RELOADABLE`, even where a mail node reloads the same setting. */
function withRestarts<R extends Rows>(rows: R): R {
  const marked = Object.entries(rows).map(([key, row]) => [
    key,
    { ...row, needsRestart: !RELOADABLE.includes(key) },
  ]);
  return Object.fromEntries(marked);
}

export const proxySettings = withRestarts({
  ...connectionSettings,
  smtpHost,
  smtpPort: setting('smtp.port', mailSettings.smtpPort.kind, '1025', 'SMTP port'),
  smtpPorts: mailSettings.smtpPorts,
  maxMessageBytes,
  maxClients: setting(
    'smtp.max_clients',
    integer(1, 100_000),
    '10000',
    'maximum concurrent connections; beyond it, the client with the most gets 421',
  ),
  idleTimeoutMs,
  proxyFrom: setting(
    'smtp.proxy_from',
    proxyFrom.kind,
    '',
    'load balancers that send a PROXY protocol header (version 1 or 2)',
  ),
  drainTimeoutMs: setting(
    'smtp.drain_timeout',
    duration('100ms', '10m', 'at once'),
    '20s',
    'how long shutdown waits for running transactions',
  ),
  tlsCert,
  tlsKey,
  listSecrets: setting(
    'lists.secret',
    mailSettings.listSecrets.kind,
    '',
    "with the mail nodes' secret, the proxy's key stays out of the store and its backups",
    { secret: true },
  ),
  balance: setting(
    'nodes.balance',
    choice(['least-connections', 'round-robin', 'client-address', 'resources']),
    'least-connections',
    'load balancing algorithm; client-address: sticky by IP; resources: favors idle nodes',
  ),
  chooser: setting(
    'nodes.chooser',
    optional(text('path', 'the path of a module')),
    '',
    'JavaScript module whose default export picks a node: (nodes, address) => id',
  ),
  affinityMs: setting(
    'nodes.affinity',
    duration('1s', '24h', 'off'),
    '0',
    'a client that comes back within this time gets the same node at every proxy',
  ),
  slowStartMs: setting(
    'nodes.slow_start',
    duration('1s', '1h', 'off'),
    '10s',
    'time over which a recovered node ramps up to its full weight',
  ),
  region: setting(
    'nodes.region',
    mailSettings.region.kind,
    '',
    'prefer nodes in this region; empty: no preference',
  ),
  connectTimeoutMs: setting(
    'nodes.connect_timeout',
    duration('10ms', '1m'),
    '2s',
    'how long a node has to accept a session',
  ),
  farTimeoutMs: setting(
    'nodes.other_region_timeout',
    duration('10ms', '5m'),
    '10s',
    'connect timeout for nodes in other regions',
  ),
  replyTimeoutMs: setting(
    'nodes.reply_timeout',
    duration('100ms', '10m'),
    '30s',
    'a session fails over if its node does not reply within this time',
  ),
  waitTimeoutMs: setting(
    'nodes.wait_timeout',
    duration('100ms', '10m'),
    '1m',
    'how long a client waits for a node before 421',
  ),
  checkMs: setting('nodes.check.interval', duration('50ms', '10m'), '2s', 'health check interval'),
  checkFall: setting(
    'nodes.check.fall',
    integer(1, 100),
    '3',
    'consecutive failures that mark a node as down',
  ),
  checkRise: setting(
    'nodes.check.rise',
    integer(1, 100),
    '2',
    'consecutive successful checks that mark a node as up',
  ),
  metricsHost,
  metricsPort: setting(
    'metrics.port',
    mailSettings.metricsPort.kind,
    '8090',
    'HTTP: /metrics /healthz /livez /readyz /nodes',
  ),
  logLevel,
  logFormat,
});

export type ProxySettings = typeof proxySettings;
export type ProxyConfig = Values<ProxySettings>;

export const PROXY = defineProgram({
  name: 'helios-proxy',
  summary: 'SMTP load balancer. Sessions fail over to another node if their node fails.',
  rows: proxySettings,
  common: [
    'storeUrl',
    'storePassword',
    'smtpHost',
    'smtpPort',
    'smtpPorts',
    'tlsCert',
    'tlsKey',
    'balance',
    'metricsPort',
    'logLevel',
  ],
  redisRows: [],
  prefix: '',
  fileVariable: 'HELIOS_PROXY_CONFIG',
});
