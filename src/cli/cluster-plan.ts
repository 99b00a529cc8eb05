// What helios-cluster starts: names, ports, directories and command lines.

import { createServer, type Server } from 'node:net';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { OperationalError } from '../base/errors.js';
import { type Endpoint, formatEndpoint, isLoopback, isWildcard } from '../config/endpoint.js';
import { flagOf, type Setting } from '../config/setting.js';
import type { ChildSpec } from './child.js';
import { clusterSettings, type LocalClusterOptions } from './cluster-options.js';
import { listsSecretFile, secretFile } from './data-directory.js';

export interface AtlasPlan {
  readonly id: string;
  /** Index of the node's shard. */
  readonly shard: number;
  readonly directory: string;
  readonly port: number;
  readonly raftPort: number;
  readonly metricsPort: number;
  readonly httpPort: number;
}

export interface SmtpPlan {
  readonly id: string;
  readonly directory: string;
  readonly port: number;
  readonly metricsPort: number;
}

export interface ClusterPlan {
  readonly host: string;
  readonly dataDir: string;
  /** Empty if the cluster has no password. */
  readonly password: string;
  readonly atlas: readonly AtlasPlan[];
  readonly smtp: readonly SmtpPlan[];
  readonly nextHop: Endpoint;
  /** Null if there is another next hop or no SMTP node. */
  readonly mailbox: { readonly port: number; readonly directory: string } | null;
}

/** The programs to start; tests use their own. */
export interface Programs {
  readonly atlasd: string;
  readonly smtp: string;
}

const PACKAGE_ROOT = fileURLToPath(new URL('../..', import.meta.url));

export const programs: Programs = {
  atlasd: join(PACKAGE_ROOT, 'bin/helios-atlasd'),
  smtp: join(PACKAGE_ROOT, 'bin/helios-smtp'),
};

export const EXAMPLES = join(PACKAGE_ROOT, 'examples');
export const HELIOS_CLI = join(PACKAGE_ROOT, 'bin/helios-cli');

/** A wrapper that runs node with tuned memory options. */
const NODE_WRAPPER = join(PACKAGE_ROOT, 'bin/node-with-heap');
const PARENT_WATCH_URL = new URL('./parent-watch.js', import.meta.url).href;

/** The nodes of each shard. */
export function shardsOf({ atlas }: Pick<ClusterPlan, 'atlas'>): readonly AtlasPlan[][] {
  const count = (atlas.at(-1)?.shard ?? 0) + 1;
  return Array.from({ length: count }, (_, at) => atlas.filter(({ shard }) => shard === at));
}

/** Replaces a wildcard listen address with the loopback address. */
export function connectableHost(host: string): string {
  if (!isWildcard(host)) return host;
  return host === '::' ? '::1' : '127.0.0.1';
}

export function addressOf(host: string, port: number): string {
  return formatEndpoint({ host: connectableHost(host), port });
}

interface PortRequest {
  readonly who: string;
  readonly option: string;
  /** Any free port will do if this one is taken. */
  readonly isMovable?: boolean;
  readonly port: number;
}

/** Assigns all ports. Rejects with E_PORT_TAKEN, naming each busy port and the option to change. */
export async function planCluster(options: LocalClusterOptions): Promise<ClusterPlan> {
  // Only the nodes use the Raft ports, and macOS occupies port 7000.
  const isMovable = options.origins.raftPorts.source === 'default';
  const wanted = [
    ...portRequests(options.ports, 'node-', clusterSettings.ports),
    ...portRequests(options.raftPorts, 'node-', clusterSettings.raftPorts).map((port) => ({
      ...port,
      isMovable,
    })),
    ...portRequests(options.metricsPorts, 'node-', clusterSettings.metricsPorts),
    ...portRequests(options.httpPorts, 'node-', clusterSettings.httpPorts),
    ...portRequests(options.smtpPorts, 'smtp-', clusterSettings.smtpPorts),
    ...portRequests(options.smtpMetricsPorts, 'smtp-', clusterSettings.smtpMetricsPorts),
  ];
  const needsMailbox = options.smtp > 0 && options.nextHop === null;
  if (needsMailbox) {
    const [port = 0] = options.sinkPort;
    wanted.push({ who: 'mailbox', option: flagOf(clusterSettings.sinkPort), port });
  }
  const ports = await reservePorts(options.host, wanted);
  const take = (count: number): number[] => ports.splice(0, count);
  const [resp, raft, metrics, http] = Array.from({ length: 4 }, () => take(options.ports.length));
  const smtp = take(options.smtp);
  const smtpMetrics = take(options.smtp);
  const sinkPort = needsMailbox ? (ports[0] ?? 0) : 0;
  const directory = (name: string): string => join(options.dataDir, name);
  return {
    host: options.host,
    dataDir: options.dataDir,
    password: options.requirepass,
    atlas: resp!.map((port, at) => ({
      id: `node-${at + 1}`,
      shard: Math.floor(at / options.nodes),
      directory: directory(`node${at + 1}`),
      port,
      raftPort: raft![at]!,
      metricsPort: metrics![at]!,
      httpPort: http![at]!,
    })),
    smtp: smtp.map((port, at) => ({
      id: `smtp-${at + 1}`,
      directory: directory(`smtp${at + 1}`),
      port,
      metricsPort: smtpMetrics[at] ?? 0,
    })),
    nextHop: options.nextHop ?? { host: options.host, port: sinkPort },
    mailbox: needsMailbox ? { port: sinkPort, directory: directory('mailbox') } : null,
  };
}

function portRequests(ports: readonly number[], prefix: string, row: Setting): PortRequest[] {
  return ports.map((port, at) => ({ who: `${prefix}${at + 1}`, option: flagOf(row), port }));
}

/** Replaces each port 0 with a free port. Binding all ports at once keeps them distinct. */
async function reservePorts(host: string, wanted: readonly PortRequest[]): Promise<number[]> {
  const held: Server[] = [];
  const ports: number[] = [];
  const taken: string[] = [];
  try {
    for (const { who, option, port, isMovable } of wanted) {
      let result = await bindPort(host, port);
      if (typeof result === 'string' && isMovable) result = await bindPort(host, 0);
      if (typeof result === 'string') {
        const change = `use --${option} to choose another, or --ports-from=0 for any free ones`;
        taken.push(`${who}: port ${port} cannot be used (${result}); ${change}`);
        continue;
      }
      held.push(result);
      const address = result.address();
      ports.push(typeof address === 'object' && address !== null ? address.port : port);
    }
  } finally {
    await Promise.all(held.map((server) => new Promise((done) => server.close(done))));
  }
  if (taken.length > 0) throw new OperationalError('E_PORT_TAKEN', taken.join('\n'));
  return ports;
}

/** A listening server, or why the port cannot be used. */
function bindPort(host: string, port: number): Promise<Server | string> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      resolve(error.code === 'EADDRINUSE' ? 'it is taken' : (error.code ?? error.message));
    });
    server.listen({ host, port }, () => resolve(server));
  });
}

/** Builds an atlasd command line. The nodes' heap limits share the machine's memory equally. */
export function atlasSpec(plan: ClusterPlan, node: AtlasPlan, run: Programs): ChildSpec {
  const at = (port: number): string => formatEndpoint({ host: plan.host, port });
  const members = plan.atlas.filter(({ shard }) => shard === node.shard);
  const peers = members.map((each) => `${each.id}:${at(each.raftPort)}`).join(',');
  const heapMb = Math.max(1024, Math.floor((totalmem() / 2 ** 20) * (0.6 / plan.atlas.length)));
  return {
    name: node.id,
    directory: node.directory,
    logFile: join(node.directory, 'atlasd.log'),
    program: NODE_WRAPPER,
    argv: [
      `--max-old-space-size=${heapMb}`,
      `--import=${PARENT_WATCH_URL}`,
      run.atlasd,
      `-data-dir=${node.directory}`,
      `-listen=${at(node.port)}`,
      '-raft=true',
      `-raft-node-id=${node.id}`,
      `-raft-addr=${at(node.raftPort)}`,
      `-raft-data-dir=${join(node.directory, 'raft')}`,
      `-metrics-port=${at(node.metricsPort)}`,
      `-gateway-listen=${at(node.httpPort)}`,
      `-cluster-secret-file=${secretFile(plan.dataDir)}`,
    ],
    env: { HELIOS_RAFT_PEERS: peers, HELIOS_REQUIREPASS: plan.password },
  };
}

/** The command line of an SMTP node. The store hosts are rotated to spread the load. */
export function smtpSpec(plan: ClusterPlan, node: SmtpPlan, run: Programs): ChildSpec {
  const first = plan.smtp.indexOf(node) % plan.atlas.length;
  const rotated = [...plan.atlas.slice(first), ...plan.atlas.slice(0, first)];
  const hosts = rotated.map((each) => formatEndpoint({ host: plan.host, port: each.port }));
  const login = plan.password === '' ? '' : `:${encodeURIComponent(plan.password)}@`;
  return {
    name: node.id,
    directory: node.directory,
    logFile: join(node.directory, 'smtp.log'),
    program: NODE_WRAPPER,
    argv: [`--import=${PARENT_WATCH_URL}`, run.smtp],
    env: {
      NODE_ID: node.id,
      VALKEY_URL: `valkey://${login}${hosts.join(',')}`,
      SMTP_HOST: plan.host,
      SMTP_PORT: String(node.port),
      METRICS_HOST: plan.host,
      METRICS_PORT: String(node.metricsPort),
      NEXT_HOP_HOST: plan.nextHop.host,
      NEXT_HOP_PORT: String(plan.nextHop.port),
      LISTS_SECRET_FILE: listsSecretFile(plan.dataDir),
      // These nodes have no certificate, and a password on loopback never leaves the machine.
      ...(isLoopback(plan.host) && { SMTP_AUTH_ALLOW_WITHOUT_TLS: 'true' }),
    },
  };
}
