// The metric definitions. Where Valkey dashboards have an equivalent metric, its name is used.

import { SLOTS } from '../../base/protocol/key-slot.js';
import { CONFIG_GAUGES } from '../../base/reports/config-status.js';
import type { Latencies } from '../replica/group.js';
import { certificateDaysLeft } from '../server/info/process.js';
import type { Server } from '../server/server.js';
import { counter, gauge, infoCounter, infoGauge, type MetricRow } from './metric-row.js';
import { errorCounter, REDIS_ROWS } from './redis-rows.js';

const SECONDS_PER_MICROSECOND = 1e-6;

/** `count` covers all samples; the quantiles cover only recent samples. */
function latencySummary(name: string, what: string, stage: keyof Latencies): MetricRow {
  return {
    name,
    help: `${what}, in seconds`,
    kind: 'summary',
    read({ latencies }, emit) {
      const { p50, p99, max, count } = latencies[stage];
      emit(p50 * SECONDS_PER_MICROSECOND, { quantile: '0.5' });
      emit(p99 * SECONDS_PER_MICROSECOND, { quantile: '0.99' });
      emit(max * SECONDS_PER_MICROSECOND, { quantile: '1' });
      emit(count, {}, '_count');
    },
  };
}

const SERVER_METRICS: readonly MetricRow[] = [
  gauge('valkey_up', '1: the server is up', () => 1),
  infoGauge('valkey_uptime_in_seconds', 'Seconds since start', 'uptime_in_seconds'),
  infoGauge('valkey_connected_clients', 'Open client connections', 'connected_clients'),
  infoGauge(
    'valkey_used_memory_bytes',
    'Size of keys and values, as used_memory in INFO',
    'used_memory',
  ),
  infoGauge('valkey_maxmemory_bytes', 'Limit for the data set; 0: none', 'maxmemory'),
  infoGauge(
    'helios_memory_capacity_bytes',
    'Size of keys and values that fits on this node',
    'memory_capacity',
  ),
  infoGauge(
    'helios_memory_hard_limit_bytes',
    'Smallest capacity among the voters',
    'memory_hard_limit',
  ),
  infoGauge('helios_memory_full', '1 while writes that add data are refused', 'memory_full'),
  infoGauge(
    'helios_external_values',
    'Mail bodies and envelopes that may be kept on disk',
    'external_values',
  ),
  infoGauge(
    'helios_external_bytes',
    'Disk space that queued mail needs in the value file',
    'external_bytes',
  ),
  infoGauge(
    'helios_disk_capacity_bytes',
    'Size of queued mail that fits on the disk of this node',
    'disk_capacity',
  ),
  infoGauge(
    'helios_disk_hard_limit_bytes',
    'Smallest disk capacity among the voters; mail beyond it counts as memory',
    'disk_hard_limit',
  ),
  infoGauge('helios_value_file_bytes', 'Size of the value file', 'value_file_bytes'),
  infoGauge(
    'helios_value_buffer_bytes',
    'Queued mail that is in memory instead of the value file',
    'value_buffer_bytes',
  ),
  infoGauge(
    'helios_value_file_failing',
    '1 while the value file cannot be written',
    'value_file_failing',
  ),
  infoGauge(
    'helios_value_file_missing',
    'Values that fit neither on disk nor in memory; above 0, clients are refused',
    'value_file_missing',
  ),
  infoGauge(
    'helios_dataset_bytes',
    'Size of keys and values, which maxmemory limits',
    'used_memory',
  ),
  infoGauge(
    'helios_kept_bytes',
    'Estimated size of the keys and values that eviction cannot free',
    'used_memory_kept',
  ),
  infoCounter('valkey_commands_processed_total', 'Commands executed', 'total_commands_processed'),
  infoCounter(
    'valkey_connections_received_total',
    'Connections accepted',
    'total_connections_received',
  ),
  infoCounter('valkey_rejected_connections_total', 'Connections refused', 'rejected_connections'),
  infoCounter('valkey_net_input_bytes_total', 'Bytes from clients', 'total_net_input_bytes'),
  infoCounter('valkey_net_output_bytes_total', 'Bytes to clients', 'total_net_output_bytes'),
  infoCounter('valkey_keyspace_hits_total', 'Lookups that found a key', 'keyspace_hits'),
  infoCounter('valkey_keyspace_misses_total', 'Lookups that found no key', 'keyspace_misses'),
  infoCounter('valkey_expired_keys_total', 'Keys removed because they expired', 'expired_keys'),
  infoCounter('valkey_evicted_keys_total', 'Keys evicted because of maxmemory', 'evicted_keys'),
  infoCounter(
    'helios_pops_returned_total',
    'Popped elements that returned to their key; every member counts them',
    'pops_returned',
  ),
  infoCounter(
    'helios_pops_dropped_total',
    'Popped elements that could not return, as when their key had another type',
    'pops_dropped',
  ),
  infoGauge(
    'helios_pops_unconfirmed',
    'Popped elements whose reply is not confirmed yet',
    'pops_unconfirmed',
  ),
  {
    name: 'valkey_commands_total',
    help: 'Calls by command',
    kind: 'counter',
    read({ server }, emit) {
      for (const [cmd, { calls }] of server.stats.commands) emit(calls, { cmd });
    },
  },
  errorCounter('valkey_errors_total'),
  {
    name: 'helios_certificate_days_left',
    help: 'Days until the TLS certificate expires',
    kind: 'gauge',
    read({ server }, emit) {
      if (server.instruments.certificateExpiresAt !== 0) emit(certificateDaysLeft(server));
    },
  },
  {
    name: 'helios_certificate_expiry_timestamp_seconds',
    help: 'Expiry time of the TLS certificate',
    kind: 'gauge',
    read({ server }, emit) {
      const { certificateExpiresAt: end } = server.instruments;
      if (end !== 0) emit(end / 1000);
    },
  },
  {
    name: 'helios_client_certificate_expiry_timestamp_seconds',
    help: "Earliest expiry time of the connected clients' TLS certificates",
    kind: 'gauge',
    read({ server }, emit) {
      const [earliest] = server.instruments.clientCertificates();
      if (earliest !== undefined) emit(earliest.expiresAt / 1000);
    },
  },
  ...CONFIG_GAUGES.map(({ name, help, read }) =>
    gauge(name, help, ({ server }) => read(server.instruments.configStatus())),
  ),
  gauge(
    'atlas_store_keys',
    'Keys in all databases',
    ({ server }) => server.group.machine.keyspace.size,
  ),
];

const RAFT_METRICS: readonly MetricRow[] = [
  gauge('helios_raft_is_leader', '1: this node is the leader', ({ status }) =>
    status.role === 'Leader' ? 1 : 0,
  ),
  gauge(
    'helios_group_slots',
    'Hash slots owned by the shard of this node',
    ({ server: { group } }) => {
      const { map, self } = group.machine.slots;
      return map === null ? SLOTS : map.slotsOf(self).length;
    },
  ),
  gauge('helios_raft_term', 'Current term', ({ status }) => status.term),
  gauge('helios_raft_commit_index', 'Last committed entry', ({ status }) => status.commitIndex),
  gauge('helios_raft_applied_index', 'Last applied entry', ({ status }) => status.appliedIndex),
  gauge('helios_raft_last_index', 'Last entry of the log', ({ status }) => status.lastIndex),
  gauge('helios_raft_first_index', 'First entry of the log', ({ status }) => status.firstIndex),
  gauge('helios_raft_voters', 'Voting members', ({ status }) => status.voters),
  infoCounter('helios_raft_elections_total', 'Elections started by this node', 'raft_elections'),
  gauge('helios_raft_lease_held', '1: this node holds the read lease', ({ status }) =>
    status.lease.state === 'held' ? 1 : 0,
  ),
  infoGauge('helios_behind', '1: this node is catching up and refuses clients', 'raft_behind'),
  gauge(
    'helios_quarantined',
    "1: this node's data differs from the quorum's",
    ({ status, membership }) =>
      status.integrity.quarantine === '' && membership.fence !== 'diverged' ? 0 : 1,
  ),
  infoGauge(
    'helios_checkpoint_index',
    'Newest index at which members compare their data',
    'raft_checkpoint_index',
  ),
  infoCounter(
    'helios_digest_mismatches_total',
    "Checkpoints at which this node's data differed from the quorum's",
    'raft_digest_mismatches',
  ),
  infoCounter(
    'helios_digest_splits_total',
    'Checkpoints at which no quorum had the same data',
    'raft_digest_splits',
  ),
  {
    name: 'helios_peer_refused_total',
    help: 'Peer connections and messages rejected, by cause',
    kind: 'counter',
    read: ({ status }, emit) => {
      for (const [reason, count] of Object.entries(status.peerRefusals)) emit(count, { reason });
    },
  },
  {
    name: 'helios_raft_peer_match_index',
    help: 'Last entry known to be replicated to a member',
    kind: 'gauge',
    read: ({ status }, emit) => {
      for (const { id, match } of status.peers) emit(match, { peer: id });
    },
  },
  {
    name: 'helios_raft_peer_lag',
    help: 'Replication lag of a member, in entries',
    kind: 'gauge',
    read: ({ status }, emit) => {
      for (const { id, lag } of status.peers) emit(lag, { peer: id });
    },
  },
  {
    name: 'helios_raft_peer_lag_seconds',
    help: 'Age of the oldest entry that a member lacks; only the leader reports it',
    kind: 'gauge',
    read: ({ status }, emit) => {
      for (const { id, zone = '', lagMs } of status.peers) {
        if (lagMs !== undefined) emit(lagMs / 1000, { peer: id, peer_zone: zone });
      }
    },
  },
  {
    name: 'helios_raft_member_info',
    help: '1 for each member, with its zone and role',
    kind: 'gauge',
    read: ({ membership }, emit) => {
      for (const { id, zone = '', role } of membership.members) {
        emit(1, { member: id, member_zone: zone, role });
      }
    },
  },
  infoGauge(
    'helios_raft_replication_factor',
    'Target number of voters; 0: every member votes',
    'raft_replication_factor',
  ),
  {
    name: 'helios_raft_peer_connected',
    help: '1: connected to a member',
    kind: 'gauge',
    read: ({ status }, emit) => {
      for (const { id, connected } of status.peers) emit(connected ? 1 : 0, { peer: id });
    },
  },
  infoGauge('helios_disk_full', '1: less free space than disk_free_min', 'helios_disk_full'),
  gauge(
    'helios_disk_low',
    '1: this disk is low, or no quorum has room for new mail',
    ({ server, status }) => Number(server.group.isDiskLow || status.disk.low === true),
  ),
  infoGauge(
    'helios_disk_refusing_growth',
    '1: writes that need more space are refused',
    'helios_disk_refusing_growth',
  ),
  infoGauge(
    'helios_disk_stalled',
    '1: a write to the log hangs or waits for space',
    'helios_disk_stalled',
  ),
  infoCounter('helios_disk_stalls_total', 'Times the disk stalled', 'helios_disk_stalls'),
  gauge('helios_disk_free_bytes', 'Free space on the data disk', ({ status }) =>
    Number.isFinite(status.disk.freeBytes) ? status.disk.freeBytes : Number.NaN,
  ),
  latencySummary('helios_fsync_seconds', 'Time of fdatasync of the log', 'fsync'),
  latencySummary('helios_queue_seconds', 'Time until the leader has a write in its log', 'queue'),
  latencySummary('helios_replication_seconds', 'Time from append to commit', 'commit'),
  latencySummary('helios_apply_seconds', 'Time from commit to apply', 'apply'),
];

const MEMBERSHIP_METRICS: readonly MetricRow[] = [
  infoGauge('helios_raft_learners', 'Members that do not vote', 'raft_learners'),
  gauge(
    'helios_raft_feature_level',
    'Feature level of this shard',
    ({ server, membership }) => membership.featureLevel?.cluster ?? server.group.machine.level,
  ),
  gauge('helios_raft_change_pending', '1: a membership change is in progress', ({ membership }) =>
    membership.pending === 'none' ? 0 : 1,
  ),
  gauge('helios_raft_transferring', '1: a leadership transfer is in progress', ({ membership }) =>
    membership.transferee === '' ? 0 : 1,
  ),
  infoGauge(
    'helios_raft_removed_uuids',
    'Data directories permanently removed',
    'raft_removed_uuids',
  ),
  {
    name: 'helios_raft_info',
    help: '1, with the identity of this node as labels',
    kind: 'gauge',
    read: ({ membership: { clusterId, uuid, standing } }, emit) => {
      emit(1, { cluster_id: clusterId, uuid, standing });
    },
  },
];

const DISK_METRICS: readonly MetricRow[] = [
  gauge(
    'helios_log_bytes',
    'Bytes of log on disk',
    ({ server }) => server.group.persistence().logBytes,
  ),
  infoGauge(
    'helios_log_history_bytes',
    'Bytes of log from before the snapshot',
    'log_history_size',
  ),
  infoGauge('helios_snapshot_bytes', 'Bytes of the last snapshot', 'aof_base_size'),
  gauge('helios_snapshot_last_ok', '1: the last snapshot succeeded', ({ server }) =>
    server.group.persistence().lastSnapshotOk ? 1 : 0,
  ),
  infoCounter(
    'helios_snapshot_failures_total',
    'Snapshots that could not be written or verified',
    'snapshot_failures',
  ),
  infoGauge(
    'helios_snapshot_last_timestamp_seconds',
    'Time at which the last snapshot was finished',
    'rdb_last_save_time',
  ),
  gauge(
    'helios_backup_last_ok',
    '0: the last scheduled backup failed, or the backups cannot be restored',
    ({ server: { backups } }) => (backups?.problem || backups?.restoreProblem() ? 0 : 1),
  ),
  gauge(
    'helios_backup_last_timestamp_seconds',
    'Time at which this node last completed a scheduled backup; 0: never',
    ({ server }) => Math.floor((server.backups?.madeAt ?? 0) / 1000),
  ),
  gauge(
    'helios_backup_overdue',
    "1: the shard's scheduled backup or log archiving is more than an hour late",
    ({ server }) => (server.backups?.latest().overdue ? 1 : 0),
  ),
];

/** Cluster metrics that RivetQ dashboards use. */
const RIVETQ_METRICS: readonly MetricRow[] = [
  gauge('rivetq_cluster_nodes', 'Members', ({ membership }) => membership.members.length),
  gauge('rivetq_cluster_is_leader', '1: this node is the leader', ({ status }) =>
    status.role === 'Leader' ? 1 : 0,
  ),
  infoGauge('rivetq_raft_committed_index', 'Last committed entry', 'raft_commit_index'),
  gauge('rivetq_raft_applied_index', 'Last applied entry', ({ status }) => status.appliedIndex),
  {
    name: 'rivetq_proxy_forwarded_total',
    help: 'Client writes that this node forwarded to a leader',
    kind: 'counter',
    read({ status }, emit) {
      for (const [target_node, count] of status.forwarded) emit(count, { target_node });
    },
  },
  counter(
    'rivetq_proxy_forward_errors_total',
    'Commands refused for lack of a leader, or whose outcome is unknown',
    ({ server: { stats } }) =>
      (stats.errors.get('CLUSTERDOWN') ?? 0) + (stats.errors.get('UNKNOWN') ?? 0),
  ),
];

export function metricRows(server: Server): MetricRow[] {
  return [
    ...SERVER_METRICS,
    ...databaseMetrics(server),
    ...RAFT_METRICS,
    ...MEMBERSHIP_METRICS,
    ...DISK_METRICS,
    ...RIVETQ_METRICS,
    ...REDIS_ROWS,
  ];
}

/** `valkey_db0_keys` and so on: dashboards expect one metric for each database. */
function databaseMetrics(server: Server): MetricRow[] {
  return server.group.machine.keyspace.databases.map((database) =>
    gauge(`valkey_db${database.index}_keys`, 'Keys in a database', () => database.size),
  );
}
