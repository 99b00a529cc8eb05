// The settings of helios-cluster.

import {
  boolean,
  choice,
  integer,
  list,
  optional,
  password,
  reachableAddress,
  text,
} from '../../config/kinds.js';
import { defineProgram, setting, type Values } from '../../config/setting.js';
import {
  type Invocation,
  type Loaded,
  type ParsedInvocation,
  readCommand,
} from '../../config/sources.js';

const ports = list(integer(0, 65_535));

export const clusterSettings = {
  nodes: setting('nodes', integer(1, 9), '3', 'number of atlasd nodes per shard'),
  shards: setting('shards', integer(1, 4), '1', 'number of shards'),
  smtp: setting('smtp', integer(0, 9), '3', 'number of SMTP nodes'),
  noSmtp: setting('no_smtp', boolean(), 'false', 'no SMTP nodes, like -smtp=0'),
  host: setting('host', text('address', 'an address'), '127.0.0.1', 'address to listen on'),
  ports: setting(
    'base_port',
    ports,
    '6379',
    'first Redis client port, a list of ports, or 0 for any free ports',
  ),
  raftPorts: setting('raft_base_port', ports, '7000', 'Raft ports, in the format of -base-port'),
  metricsPorts: setting(
    'metrics_base_port',
    ports,
    '9090',
    'atlasd metrics ports, in the format of -base-port',
  ),
  httpPorts: setting(
    'http_base_port',
    ports,
    '8443',
    'HTTP API and dashboard ports, in the format of -base-port',
  ),
  smtpPorts: setting('smtp_base_port', ports, '2525', 'SMTP ports, in the format of -base-port'),
  apiPorts: setting(
    'api_base_port',
    ports,
    '2580',
    'ports of the sending API, in the format of -base-port',
  ),
  smtpMetricsPorts: setting(
    'smtp_metrics_base_port',
    ports,
    '8080',
    'SMTP metrics ports, in the format of -base-port',
  ),
  sinkPort: setting(
    'sink_port',
    ports,
    '2500',
    'port of the built-in mailbox, the next hop of the SMTP nodes',
  ),
  portsFrom: setting('ports_from', optional(choice(['0'])), '', '0: use any free ports'),
  nextHop: setting(
    'next_hop',
    optional(reachableAddress()),
    '',
    'smarthost to use instead of the built-in mailbox',
  ),
  dataDir: setting(
    'data_dir',
    text('path', 'a directory'),
    './data',
    'directory for data, logs and mailbox',
  ),
  requirepass: setting(
    'requirepass',
    password(),
    '',
    'password of the atlasd nodes, also used by the SMTP nodes',
    { secret: true },
  ),
  reset: setting('reset', boolean(), 'false', 'first delete the data of earlier runs in -data-dir'),
};

export const CLUSTER = defineProgram({
  name: 'helios-cluster',
  summary: 'Starts a cluster of atlasd and SMTP nodes on this machine.',
  rows: clusterSettings,
  redisRows: [],
  prefix: 'HELIOS_CLUSTER_',
  fileVariable: 'HELIOS_CLUSTER_CONFIG',
});

type Options = Values<typeof clusterSettings>;
type PortsKey =
  | 'ports'
  | 'raftPorts'
  | 'metricsPorts'
  | 'httpPorts'
  | 'smtpPorts'
  | 'apiPorts'
  | 'smtpMetricsPorts'
  | 'sinkPort';

/** Each port list is expanded to one port per process. Port 0 means any free port. */
export interface LocalClusterOptions extends Options {
  readonly origins: Loaded<typeof clusterSettings>['origins'];
  readonly notes: readonly string[];
}

/** Throws ConfigError with all problems. */
export function loadClusterOptions(invocation: Invocation): ParsedInvocation<LocalClusterOptions> {
  return readCommand(CLUSTER, invocation, (sources, options) => {
    sources.takeOptions(options);
    const { values, origins, problems, notes } = sources.finish([], {});
    const nodes = values.nodes * values.shards;
    const smtp = values.noSmtp ? 0 : values.smtp;
    const portsOf = (key: PortsKey, count: number): readonly number[] => {
      const isFree = values.portsFrom === '0' && origins[key].source === 'default';
      const given = isFree ? [0] : values[key];
      if (given.length >= count) return given.slice(0, count);
      const [first = 0] = given;
      if (given.length > 1) {
        const what = `has ${given.length} ports for ${count} nodes; expected one per node`;
        problems.add(origins[key].label, what);
      }
      return Array.from({ length: count }, (_, at) => (first === 0 ? 0 : first + at));
    };
    const result = {
      ...values,
      smtp,
      ports: portsOf('ports', nodes),
      raftPorts: portsOf('raftPorts', nodes),
      metricsPorts: portsOf('metricsPorts', nodes),
      httpPorts: portsOf('httpPorts', nodes),
      smtpPorts: portsOf('smtpPorts', smtp),
      apiPorts: portsOf('apiPorts', smtp),
      smtpMetricsPorts: portsOf('smtpMetricsPorts', smtp),
      sinkPort: portsOf('sinkPort', 1),
      origins,
      notes,
    };
    problems.throwIfAny();
    return result;
  });
}
