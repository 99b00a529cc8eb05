// Turns the options of helios-cluster into a plan whose ports are all free.

import type { Server } from 'node:net';
import { join } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import { flagOf, type Setting } from '../../config/setting.js';
import { bindPort } from './bind-port.js';
import { clusterSettings, type LocalClusterOptions } from './cluster-options.js';
import type { ClusterPlan } from './cluster-plan.js';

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
    // A second cluster whose options name all its other ports must still start.
    ...portRequests(options.apiPorts, 'smtp-', clusterSettings.apiPorts).map((port) => ({
      ...port,
      isMovable: options.origins.apiPorts.source === 'default',
    })),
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
  const api = take(options.smtp);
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
      apiPort: api[at]!,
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
