// What helios-cluster starts: names, ports, directories and command lines.

import { totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Endpoint, formatEndpoint, isLoopback, isWildcard } from '../../config/endpoint.js';
import type { ChildSpec } from './child.js';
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
  readonly apiPort: number;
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

const PACKAGE_ROOT = fileURLToPath(new URL('../../..', import.meta.url));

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

/** The nodes have no certificate, so their sending API serves only this machine. */
export function apiHostOf({ host }: ClusterPlan): string {
  return isLoopback(host) ? host : '127.0.0.1';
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
      SMTP_API_HOST: apiHostOf(plan),
      SMTP_API_PORT: String(node.apiPort),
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
