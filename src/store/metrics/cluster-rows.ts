// Shard health metrics: CLUSTER INFO fields under redis_exporter's names, quorums and migrations.

import { CONDITIONS, conditionNames } from '../../base/protocol/conditions.js';
import {
  clusterInfo,
  isInClusterMode,
  isMigrationBlocked,
} from '../server/sharding/cluster-view.js';
import { gauge, type MetricRow } from './metric-row.js';

type ClusterInfoField = keyof ReturnType<typeof clusterInfo>;

/** Like redis_exporter, it reports no value outside Cluster mode. */
function infoMetric(field: ClusterInfoField, help: string, name = `redis_${field}`): MetricRow {
  return {
    name,
    help,
    kind: name.endsWith('_total') ? 'counter' : 'gauge',
    read({ server }, emit) {
      if (!isInClusterMode(server)) return;
      const value = clusterInfo(server)[field];
      emit(typeof value === 'number' ? value : Number(value === 'ok'));
    },
  };
}

export const CLUSTER_ROWS: readonly MetricRow[] = [
  gauge('redis_cluster_enabled', '1: this node answers clients in Cluster mode', ({ server }) =>
    Number(isInClusterMode(server)),
  ),
  infoMetric('cluster_state', '1: CLUSTER INFO reports ok'),
  infoMetric('cluster_slots_assigned', 'Slots that have an owner'),
  infoMetric('cluster_slots_ok', 'Slots whose shard is available'),
  infoMetric('cluster_slots_pfail', 'Always 0: unavailable slots count as failed'),
  infoMetric('cluster_slots_fail', 'Slots whose shard is unreachable or has no quorum'),
  infoMetric('cluster_known_nodes', 'Members of all shards'),
  infoMetric('cluster_size', 'Shards that own slots'),
  infoMetric('cluster_current_epoch', 'Current term of this shard'),
  infoMetric('cluster_my_epoch', 'Current term of this shard'),
  infoMetric(
    'cluster_stats_messages_sent',
    'Gossip messages sent to other shards',
    'redis_cluster_messages_sent_total',
  ),
  infoMetric(
    'cluster_stats_messages_received',
    'Gossip messages received from other shards',
    'redis_cluster_messages_received_total',
  ),
  gauge(
    'helios_raft_voters_connected',
    'Voters that this node reaches and that store entries, including itself',
    ({ server }) => server.topology.acknowledgingVoters,
  ),
  {
    name: 'helios_member_condition',
    help: '1: a member is in this condition; other members have no series with the value 0',
    kind: 'gauge',
    read({ server, status }, emit) {
      const own = conditionNames(server.readiness.conditions);
      for (const condition of CONDITIONS) {
        emit(Number(own.includes(condition)), { member: status.nodeId, condition });
      }
      for (const { id: member, conditions = [] } of status.peers) {
        for (const condition of conditions) emit(1, { member, condition });
      }
    },
  },
  gauge(
    'helios_slot_migration_blocked',
    '1: a slot migration is failing, or waits for the other shard to complete the handover',
    ({ server }) => Number(isMigrationBlocked(server)),
  ),
];
