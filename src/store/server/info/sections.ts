// The text of INFO. A section is one row in SECTIONS. The sections with counters are made here, the
// others in group.ts and process.ts.

import type { Server } from '../server.js';
import type { ConnectedClient } from '../topology/client-port.js';
import { formatSection, type InfoField, selectSections } from './format.js';
import {
  endpointFields,
  keyspaceFields,
  persistenceFields,
  raftFields,
  replicationFields,
} from './group.js';
import { clientFields, cpuFields, memoryFields, serverFields } from './process.js';

type SectionReader = (server: Server, client: ConnectedClient) => readonly InfoField[];

const SECTIONS: Readonly<Record<string, SectionReader>> = {
  Server: serverFields,
  Clients: clientFields,
  Memory: memoryFields,
  Persistence: persistenceFields,
  Stats: statsFields,
  Replication: replicationFields,
  Raft: (server, client) => [...raftFields(server), ...endpointFields(server, client)],
  CPU: cpuFields,
  Modules: () => [],
  Commandstats: commandStatsFields,
  Errorstats: errorStatsFields,
  Latencystats: latencyStatsFields,
  Cluster: clusterFields,
  Keyspace: keyspaceFields,
};

function clusterFields({ settings, group }: Server): InfoField[] {
  const isSharded = group.machine.slots.map !== null;
  return [
    ['cluster_enabled', isSharded || settings.values.clusterEnabled ? 1 : 0],
    ['helios_sharded', isSharded ? 1 : 0],
  ];
}

/** The sections named, in the order of the table. Unknown names are ignored. */
export function infoText(
  server: Server,
  client: ConnectedClient,
  asked: readonly string[],
): string {
  return selectSections(SECTIONS, asked)
    .map(([title, read]) => formatSection(title, read(server, client)))
    .join('\r\n');
}

/** The topic of the member report that `infoReport` answers. */
export const INFO_REPORT = 'info';

export function infoReport(server: Server): string {
  return infoText(server, { local: '' }, []);
}

/** The fields of the default sections, for metrics. */
export function infoFields(server: Server): ReadonlyMap<string, string | number> {
  return new Map(selectSections(SECTIONS, []).flatMap(([, read]) => read(server, { local: '' })));
}

/** Counters that are always 0. They exist for dashboards that expect them. */
const ZERO_COUNTERS = [
  'sync_full',
  'sync_partial_ok',
  'sync_partial_err',
  'latest_fork_usec',
  'total_forks',
  'migrate_cached_sockets',
  'slave_expires_tracked_keys',
  'active_defrag_hits',
  'active_defrag_misses',
  'active_defrag_key_hits',
  'active_defrag_key_misses',
  'total_active_defrag_time',
  'current_active_defrag_time',
  'unexpected_error_replies',
  'io_threaded_reads_processed',
  'io_threaded_writes_processed',
] as const;

function statsFields(server: Server): InfoField[] {
  const { stats, instruments, subscriptions, tracking } = server;
  const { hits, misses, expired, expiredFields, evicted } = server.group.machine.keyspace.stats;
  const { keptPops } = server.group.machine;
  let errors = 0;
  for (const count of stats.errors.values()) errors += count;
  return [
    ['total_connections_received', stats.connectionsReceived],
    ['total_commands_processed', stats.commandsProcessed],
    ['instantaneous_ops_per_sec', Math.round(instruments.commandRate.perSecond)],
    ['total_net_input_bytes', stats.bytesIn],
    ['total_net_output_bytes', stats.bytesOut],
    ['instantaneous_input_kbps', (instruments.inputRate.perSecond / 1024).toFixed(2)],
    ['instantaneous_output_kbps', (instruments.outputRate.perSecond / 1024).toFixed(2)],
    ['rejected_connections', stats.connectionsRejected],
    ['expired_subkeys', expiredFields],
    ['expired_keys', expired],
    ['evicted_keys', evicted],
    ['evicted_scripts', server.group.machine.scripting?.cache.evictions ?? 0],
    ['evicted_clients', stats.clientsEvicted],
    ['pops_returned', keptPops.stats.returned],
    ['pops_dropped', keptPops.stats.dropped],
    ['pops_unconfirmed', keptPops.size],
    ['keyspace_hits', hits],
    ['keyspace_misses', misses],
    ['pubsub_channels', subscriptions.channels],
    ['pubsub_patterns', subscriptions.patterns],
    ['pubsubshard_channels', subscriptions.shardChannels],
    ['tracking_total_keys', tracking.keys],
    ['tracking_total_items', tracking.items],
    ['tracking_total_prefixes', tracking.prefixes],
    ['total_error_replies', errors],
    ['acl_access_denied_auth', stats.errors.get('WRONGPASS') ?? 0],
    ['acl_access_denied_cmd', stats.denials.command],
    ['acl_access_denied_key', stats.denials.key],
    ['acl_access_denied_channel', stats.denials.channel],
    ['acl_access_denied_db', stats.denials.database],
    ...ZERO_COUNTERS.map((name): InfoField => [name, 0]),
  ];
}

/** Commands that were called or refused, by clients or by their scripts. */
function commandStatsFields(server: Server): InfoField[] {
  const fields: InfoField[] = [];
  const { commands, scriptCalls } = server.stats;
  for (const name of new Set([...commands.keys(), ...scriptCalls.keys()])) {
    const direct = commands.get(name) ?? { calls: 0, micros: 0, rejected: 0, failed: 0 };
    const { micros, rejected } = direct;
    const calls = direct.calls + (scriptCalls.get(name)?.calls ?? 0);
    const failed = direct.failed + (scriptCalls.get(name)?.failed ?? 0);
    if (calls + rejected + failed === 0) continue;
    // Only direct calls are timed.
    const mean = direct.calls === 0 ? 0 : micros / direct.calls;
    const times = `calls=${calls},usec=${Math.round(micros)},usec_per_call=${mean.toFixed(2)}`;
    fields.push([`cmdstat_${name}`, `${times},rejected_calls=${rejected},failed_calls=${failed}`]);
  }
  return fields;
}

function errorStatsFields(server: Server): InfoField[] {
  return [...server.stats.errors].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);
}

function latencyStatsFields(server: Server): InfoField[] {
  const { latencyTracking, latencyPercentiles } = server.settings.values;
  if (!latencyTracking) return [];
  const fields: InfoField[] = [];
  for (const [name, { latency }] of server.stats.commands) {
    if (latency.count === 0) continue;
    const values = latencyPercentiles.map(
      (percent) => `p${percent}=${latency.percentile(percent).toFixed(3)}`,
    );
    fields.push([`latency_percentiles_usec_${name}`, values.join(',')]);
  }
  return fields;
}
