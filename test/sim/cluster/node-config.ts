// The configuration of each simulated host, parsed from an argument list like that of a real node.

import { type Config, loadConfig } from '../../../src/store/settings/load.js';
import type { Options } from './options.js';
import { placementFlags } from './zone-layouts.js';

export const RESP_PORT = 6379;
export const RAFT_PORT = 7000;
export const DATA_DIRECTORY = '/data';
/** Each node starts with one of these passwords. The cluster adopts the first that is logged. */
export const PASSWORDS: readonly string[] = ['sim-0', 'sim-1', 'sim-2'];
/** The password of every user except the default user. */
export const USER_PASSWORD = 'sim';

const POLICIES = ['noeviction', 'allkeys-lru', 'volatile-ttl', 'allkeys-random', 'volatile-lfu'];

const PACKED_ENCODING_LIMITS = [
  'hash-max-listpack-entries',
  'list-max-listpack-size',
  'set-max-intset-entries',
  'set-max-listpack-entries',
  'zset-max-listpack-entries',
];

/** Longer than any run, so that a spare or a reset node keeps waiting to be added to a cluster. */
const BOOTSTRAP_GRACE = '1h';

export interface NodeAddress {
  readonly id: string;
  readonly address: string;
}

/** Without `peers` the node is a spare, which waits to be added. */
export function configOf(
  { id, address }: NodeAddress,
  peers: readonly NodeAddress[],
  options: Options,
  directory = DATA_DIRECTORY,
): Config {
  const list = peers.map((peer) => `${peer.id}:${peer.address}:${RAFT_PORT}`).join(',');
  const number = Number(id.slice(1));
  const argv = [
    `-data-dir=${directory}`,
    `-listen=${address}:${RESP_PORT}`,
    '-raft=true',
    '-disk-reserve=0',
    // zlib's threads run outside of simulated time.
    '-raft-compression=false',
    `-requirepass=${PASSWORDS[options.workload.limitsMemory ? number % PASSWORDS.length : 0]}`,
    `-raft-node-id=${id}`,
    `-raft-addr=${address}:${RAFT_PORT}`,
    `-raft-bootstrap-grace=${BOOTSTRAP_GRACE}`,
    ...(peers.length === 0 ? [] : [`-raft-peers=${list}`]),
    `-raft-heartbeat-timeout=${options.heartbeatMs}ms`,
    `-raft-election-timeout=${options.electionMs}ms`,
    `-write-timeout=${options.writeTimeoutMs}ms`,
    options.secret ? '-cluster-secret=simulated' : '-protected-mode=no',
    ...(options.layout === undefined ? [] : placementFlags(options.layout, number)),
    `-raft-lease-reads=${options.leases}`,
    `-snapshot-interval-cmds=${options.snapshotWrites}`,
    `-snapshot-min-interval=${options.snapshotMinMs}ms`,
    `-raft-snapshot-threshold=${options.entriesKept}`,
    `-log-history-size=${options.historyBytes}`,
    // These settings are cluster-wide, but each member starts with different values.
    `-maxmemory-samples=${2 + number}`,
    // Low limits make most collections outgrow their packed encoding.
    ...PACKED_ENCODING_LIMITS.map((limit) => `-${limit}=${number}`),
    ...(options.workload.limitsMemory
      ? [`-maxmemory=${number}mb`, `-maxmemory-policy=${POLICIES[number % POLICIES.length]}`]
      : []),
  ];
  const command = loadConfig({ argv, env: {} });
  if (command.do !== 'run') throw new Error('the arguments must start a node');
  return { ...command.config, logSegmentSize: options.segmentBytes };
}

/** Returns the nodes n1 to n<count>, with addresses that begin with `network`. */
export function nodeAddresses(network: string, count: number): NodeAddress[] {
  return Array.from({ length: count }, (_, i) => ({
    id: `n${i + 1}`,
    address: `${network}.${i + 1}`,
  }));
}
