// Every setting of helios-proxy. Those that the nodes have too are the same rows.

import { choice, duration, integer, optional, text } from '../../config/kinds.js';
import { programOf, setting, type Values } from '../../config/setting.js';
import { mailSettings } from '../settings.js';

const { storeUrl, storeDns, storeCluster, commandTimeoutMs, namespace } = mailSettings;
const { storeCa, storeCert, storeKey, storeVerify } = mailSettings;
const { smtpHost, maxMessageBytes, idleTimeoutMs, tlsCert, tlsKey } = mailSettings;
const { proxyFrom, metricsHost, logLevel, logFormat } = mailSettings;

export const proxySettings = {
  storeUrl,
  storeDns,
  storeCluster,
  commandTimeoutMs,
  namespace,
  storeCa,
  storeCert,
  storeKey,
  storeVerify,
  smtpHost,
  smtpPort: setting('smtp.port', mailSettings.smtpPort.kind, '1025', 'SMTP port'),
  smtpPorts: mailSettings.smtpPorts,
  maxMessageBytes,
  maxClients: setting(
    'smtp.max_clients',
    integer(1, 100_000),
    '10000',
    'more connections at once get 421',
  ),
  idleTimeoutMs,
  proxyFrom: setting(
    'smtp.proxy_from',
    proxyFrom.kind,
    '',
    'balancers in front, which begin each connection with the PROXY protocol (version 1 or 2)',
  ),
  drainTimeoutMs: setting(
    'smtp.drain_timeout',
    duration('100ms', '10m', 'at once'),
    '20s',
    'how long a stop waits for running transactions',
  ),
  tlsCert,
  tlsKey,
  balance: setting(
    'nodes.balance',
    choice(['least-connections', 'round-robin', 'client-address', 'resources']),
    'least-connections',
    'which node a client gets; client-address: always the same one; resources: the idlest most',
  ),
  chooser: setting(
    'nodes.chooser',
    optional(text('path', 'the path of a module')),
    '',
    'JavaScript module whose default export chooses: (nodes, address) => id',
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
    'how long a node that has come back gets fewer clients than its weight says',
  ),
  region: setting(
    'nodes.region',
    mailSettings.region.kind,
    '',
    'nodes of this region come first; empty: all are equal',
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
    'the same for nodes of other regions',
  ),
  replyTimeoutMs: setting(
    'nodes.reply_timeout',
    duration('100ms', '10m'),
    '30s',
    'a node that is silent for so long loses the session to another one',
  ),
  waitTimeoutMs: setting(
    'nodes.wait_timeout',
    duration('100ms', '10m'),
    '1m',
    'how long a client waits for a node before 421',
  ),
  checkMs: setting('nodes.check.interval', duration('50ms', '10m'), '2s', 'pause between checks'),
  checkFall: setting(
    'nodes.check.fall',
    integer(1, 100),
    '3',
    'failures in succession after which a node gets no sessions',
  ),
  checkRise: setting(
    'nodes.check.rise',
    integer(1, 100),
    '2',
    'successful checks in succession after which it gets sessions again',
  ),
  metricsHost,
  metricsPort: setting(
    'metrics.port',
    mailSettings.metricsPort.kind,
    '8090',
    'HTTP: /metrics /healthz /readyz /nodes',
  ),
  logLevel,
  logFormat,
};

export type ProxySettings = typeof proxySettings;
export type ProxyConfig = Values<ProxySettings>;

export const PROXY = programOf({
  name: 'helios-proxy',
  summary: 'One SMTP address for all nodes. Sessions go on at another node if theirs fails.',
  rows: proxySettings,
  redisRows: [],
  prefix: '',
  fileVariable: 'HELIOS_PROXY_CONFIG',
});
