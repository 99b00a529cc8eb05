// The sections of INFO about the replicated group: replication (in the terms of Redis), raft,
// persistence and keyspace.

import {
  CANNOT_SERVE,
  conditionNames,
  fitnessOf,
  hasAny,
  listedFitness,
} from '../../../base/protocol/conditions.js';
import { formatSetAsideLog } from '../../../base/reports/set-aside-log.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import type { Database } from '../../keyspace/database.js';
import type { GroupStatus, Latencies, MembershipStatus } from '../../replica/group.js';
import type { ReplicaStatus, Server } from '../server.js';
import { type ConnectedClient, hostFor } from '../topology/client-port.js';
import type { InfoField } from './format.js';
import { readOnlyPartFields } from './read-only-parts.js';

/**
 * Presents the leader as a master, and other members and Redis replicas as its replicas. While
 * there are Redis replicas, offsets are bytes of their stream, and a member lags by one byte per
 * missing entry.
 */
export function replicationFields(server: Server, client: ConnectedClient): InfoField[] {
  const { group, topology, instruments, replication } = server;
  const status = group.status();
  const isMaster = topology.isMasterFor(client);
  const { lastIndex, appliedIndex, firstIndex } = status;
  const kept = replication?.keptBytes ?? Math.max(0, lastIndex - firstIndex + 1);
  return [
    ['role', isMaster ? 'master' : 'slave'],
    ...(isMaster ? [] : masterFields(server, status, client)),
    ...replicaFields(server, client),
    ['master_failover_state', 'no-failover'],
    ['master_replid', replication?.id ?? instruments.identity.replicationId],
    ['master_replid2', '0'.repeat(40)],
    ['master_repl_offset', replication?.offset ?? (isMaster ? lastIndex : appliedIndex)],
    ['second_repl_offset', -1],
    ['repl_backlog_active', 1],
    ['repl_backlog_size', group.persistence().logBytes],
    ['repl_backlog_first_byte_offset', replication ? replication.offset - kept + 1 : firstIndex],
    ['repl_backlog_histlen', kept],
  ];
}

/** Lists this node's Redis replicas and, on the master, the other members. */
export function replicasOf(
  { group, topology, replication }: Server,
  client: ConnectedClient,
): ReplicaStatus[] {
  const members = topology.isMaster ? topology.members.filter(({ isSelf }) => !isSelf) : [];
  const ahead = replication === null ? 0 : replication.offset - group.status().lastIndex;
  return [
    ...members.map((member): ReplicaStatus => {
      const { port, isAdvertised, match } = member;
      const host = hostFor(client, member);
      const state = isAdvertised ? 'online' : 'wait_bgsave';
      return { host, port, state, offset: match + ahead, lagSeconds: isAdvertised ? 0 : 1 };
    }),
    ...(replication?.replicas ?? []),
  ];
}

function replicaFields(server: Server, client: ConnectedClient): InfoField[] {
  const rows = replicasOf(server, client);
  const members = server.topology.isMaster ? server.topology.members : [];
  const away = members.filter(({ isSelf, isAdvertised }) => !isSelf && !isAdvertised).length;
  return [
    ['connected_slaves', rows.length - away],
    ...rows.map(({ host, port, state, offset, lagSeconds }, i): InfoField => {
      const text = `ip=${host},port=${port},state=${state},offset=${offset},lag=${lagSeconds}`;
      return [`slave${i}`, text];
    }),
  ];
}

function masterFields(
  { topology, readiness }: Server,
  status: GroupStatus,
  client: ConnectedClient,
): InfoField[] {
  const { host, port } = topology.masterFor(client);
  // After a reconnect some clients (node-redis 3) send nothing before the link is up.
  const { inSync } = fitnessOf(readiness.conditions);
  return [
    ['master_host', host],
    ['master_port', port],
    ['master_link_status', inSync ? 'up' : 'down'],
    ['master_last_io_seconds_ago', status.leaderId === '' ? -1 : 0],
    ['master_sync_in_progress', status.behind ? 1 : 0],
    ['slave_read_repl_offset', status.lastIndex],
    ['slave_repl_offset', status.appliedIndex],
    ['slave_priority', 100],
    ['slave_read_only', 0],
    ['replica_announced', 1],
  ];
}

export function raftFields(server: Server): InfoField[] {
  const status = server.group.status();
  const membership = server.group.membership();
  const latencies = server.group.latencies();
  const learners = membership.members.filter(({ role }) => role === 'learner').length;
  return [
    ['raft_enabled', String(status.enabled)],
    ['raft_node_id', status.nodeId],
    ['raft_state', status.role],
    ['raft_leader', status.leaderId],
    ['raft_leader_address', status.leaderAddress],
    ['raft_term', status.term],
    ['raft_commit_index', status.commitIndex],
    ['raft_applied_index', status.appliedIndex],
    ['raft_last_log_index', status.lastIndex],
    ['raft_first_log_index', status.firstIndex],
    ['raft_voters', status.voters],
    ['raft_quorum', Math.floor(status.voters / 2) + 1],
    ['raft_learners', learners],
    ['raft_replication_factor', membership.replication ?? 0],
    ['raft_configured_role', server.settings.values.raftRole],
    ...membershipFields(membership),
    ['raft_elections', status.elections],
    ['raft_lease', status.lease.state],
    ['raft_lease_ms_left', Math.floor(status.lease.msLeft)],
    ['raft_peers', status.peers.length],
    ...status.peers.map((peer, i): InfoField => {
      const progress = `state=${peer.state},match=${peer.match},lag=${peer.lag}`;
      const text = `id=${peer.id},addr=${peer.address},${progress},connected=${peer.connected}`;
      return [`raft_peer${i}`, text];
    }),
    ['raft_unavailable_members', unavailableMembers(status, membership).join()],
    ...refusalFields(status.peerRefusals),
    ...status.applicants.map(({ id, address }, i): InfoField => {
      return [`raft_applicant${i}`, `id=${id},addr=${address}`];
    }),
    ...[...status.refusedBy].map(([id, reason], i): InfoField => {
      return [`raft_refusal${i}`, `id=${id},reason=${reason.replace(/\s+/g, ' ')}`];
    }),
    ...linkFields(status, server.clock.now()),
    ['raft_clocks_ahead_ms', server.group.machine.clocksAhead],
    ['raft_conditions', conditionNames(server.readiness.conditions).join()],
    ['raft_behind', status.behind ? 1 : 0],
    ['raft_quarantined', status.integrity.quarantine === '' ? 0 : 1],
    ['raft_quarantine_reason', status.integrity.quarantine],
    ['raft_checkpoint_index', status.integrity.checkpoint],
    ['raft_checkpoint_digest', status.integrity.digest],
    ['raft_checkpoint_verdict', status.integrity.verdict],
    ['raft_digest_mismatches', status.integrity.mismatches],
    ['raft_digest_splits', status.integrity.splits],
    ...membership.members.map((member, i): InfoField => {
      const { id, role, leader, address, uuid } = member;
      const shown = leader ? 'leader' : role;
      return [`raft_member${i}`, `id=${id},role=${shown},addr=${address},uuid=${uuid}`];
    }),
    ...latencyFields('raft_fsync_usec', latencies.fsync),
    ...latencyFields('raft_queue_usec', latencies.queue),
    ...latencyFields('raft_replication_usec', latencies.commit),
    ...latencyFields('raft_apply_usec', latencies.apply),
  ];
}

/** The UUIDs of the members whose clients should move. Only the leader hears from all members. */
function unavailableMembers({ role }: GroupStatus, { members }: MembershipStatus): string[] {
  if (role !== 'Leader') return [];
  return members
    .filter((member) => !member.leader && hasAny(listedFitness(member).conditions, CANNOT_SERVE))
    .map(({ uuid }) => uuid);
}

/** Where this client can reach each member (client/connection/learned-members.ts). */
export function endpointFields(server: Server, client: ConnectedClient): InfoField[] {
  const uuids = new Map(server.group.membership().members.map(({ id, uuid }) => [id, uuid]));
  const members = server.topology.seenBy(client).members.filter(({ id }) => uuids.has(id));
  return members.map((member, i) => [
    `raft_endpoint${i}`,
    `uuid=${uuids.get(member.id)},addr=${formatEndpoint(member)}`,
  ]);
}

function membershipFields(membership: MembershipStatus): InfoField[] {
  return [
    ['raft_cluster_id', membership.clusterId],
    ...featureLevelFields(membership),
    ['raft_timeline', membership.timeline?.id ?? ''],
    ['raft_fenced', membership.fence === undefined ? 0 : 1],
    ['raft_fence_cause', membership.fence ?? ''],
    ['raft_claimed_by', membership.claimedBy ?? ''],
    ['raft_set_aside_log', membership.setAsideLog ? formatSetAsideLog(membership.setAsideLog) : ''],
    ['raft_split_from', membership.timeline?.rivals.join(',') ?? ''],
    ['raft_node_uuid', membership.uuid],
    ['raft_standing', membership.standing],
    ['raft_pending_change', membership.pending],
    ['raft_transferee', membership.transferee],
    ['raft_removed_uuids', membership.removed],
  ];
}

function featureLevelFields({ featureLevel }: MembershipStatus): InfoField[] {
  if (featureLevel === undefined) return [];
  return [
    ['raft_feature_level', featureLevel.cluster],
    ['raft_feature_level_offered', featureLevel.offered],
    ['raft_feature_level_supported', featureLevel.supported],
  ];
}

function linkFields({ links }: GroupStatus, now: number): InfoField[] {
  if (links === undefined) return [];
  const { unreachable, faults, certificateExpiry: expiry } = links;
  const fields: InfoField[] = [
    ['raft_unreachable_peers', unreachable.join(',')],
    ...faults.map(({ id, fault }, i): InfoField => [`raft_fault${i}`, `id=${id},cause=${fault}`]),
  ];
  if (expiry === null) return fields;
  const daysUntil = (time: number): number => Math.floor((time - now) / 86_400_000);
  return [
    ...fields,
    ['raft_certificate_days_left', daysUntil(expiry.own)],
    ['raft_ca_days_left', daysUntil(expiry.authority)],
  ];
}

function refusalFields(counts: GroupStatus['peerRefusals']): InfoField[] {
  const each = Object.entries(counts);
  const total = each.reduce((sum, [, count]) => sum + count, 0);
  return [
    ['raft_peer_refused', total],
    ...each.map(([cause, count]): InfoField => [`raft_peer_refused_${cause}`, count]),
  ];
}

function latencyFields(name: string, summary: Latencies['fsync']): InfoField[] {
  return [
    [`${name}_count`, summary.count],
    [`${name}_p50`, Math.round(summary.p50)],
    [`${name}_p99`, Math.round(summary.p99)],
    [`${name}_max`, Math.round(summary.max)],
  ];
}

function isLoading({ readiness, group }: Server): boolean {
  return readiness.isLoading || group.refusal()?.code === 'LOADING';
}

export function persistenceFields(server: Server): InfoField[] {
  const disk = server.group.persistence();
  const { disk: health } = server.group.status();
  const { flushedAt, flushedLists } = server.group.machine.keyspace.massDeletions;
  const running = disk.snapshotRunning ? 1 : 0;
  const outcome = disk.lastSnapshotOk ? 'ok' : 'err';
  const took = disk.lastSnapshotAt === 0 ? -1 : Math.floor(disk.lastSnapshotMs / 1000);
  return [
    ['loading', isLoading(server) ? 1 : 0],
    ['async_loading', 0],
    ['rdb_changes_since_last_save', server.group.machine.keyspace.dirty],
    ['rdb_bgsave_in_progress', running],
    ['rdb_last_save_time', Math.floor(disk.lastSnapshotAt / 1000)],
    ['rdb_last_bgsave_status', outcome],
    ['rdb_last_bgsave_time_sec', took],
    ['rdb_current_bgsave_time_sec', disk.snapshotRunning ? 0 : -1],
    ['aof_enabled', 1],
    ['aof_rewrite_in_progress', running],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_rewrite_time_sec', took],
    ['aof_current_rewrite_time_sec', disk.snapshotRunning ? 0 : -1],
    ['aof_last_bgrewrite_status', outcome],
    ['aof_last_write_status', health.full || health.stalled ? 'err' : 'ok'],
    ['aof_current_size', disk.logBytes + disk.snapshotBytes],
    ['aof_base_size', disk.snapshotBytes],
    ['aof_pending_rewrite', 0],
    ['aof_buffer_length', 0],
    ['aof_pending_bio_fsync', disk.pendingFsync],
    ['aof_delayed_fsync', 0],
    ['aof_fsync', disk.fsync],
    ['helios_flushed_at', Array.from(flushedAt, ([db, time]) => `db${db}=${time}`).join(',')],
    ['helios_flushed_lists', [...flushedLists.values()].join(',')],
    ...readOnlyPartFields(server),
    ['helios_disk_full', health.full ? 1 : 0],
    ['helios_disk_low', server.group.isDiskLow ? 1 : 0],
    ['helios_disk_stalled', health.stalled ? 1 : 0],
    ['helios_disk_stalls', health.stalls],
    ['helios_disk_own_low', health.low ? 1 : 0],
    ['helios_disk_slow_flush_ms', health.slowFlushMs ?? 0],
    ['helios_directory_deleted', health.deleted ? 1 : 0],
    ['helios_disk_refusing_growth', health.refusing ? 1 : 0],
    ['helios_disk_free_bytes', Number.isFinite(health.freeBytes) ? health.freeBytes : -1],
    ['log_history_size', disk.historyBytes],
    ['snapshot_failures', disk.snapshotFailures],
    ['backup_recipients', server.settings.values.backupRecipients.join()],
    ['backup_clear_text', server.settings.values.backupClearText ? 1 : 0],
    ...backupFields(server),
  ];
}

/** Only the member that makes the backups has times other than 0. The ages are the shard's. */
function backupFields({ backups, clock }: Server): InfoField[] {
  if (backups === null) return [];
  const latest = backups.latest();
  const restoreProblem = backups.restoreProblem();
  const ageOf = (at: number): number =>
    at === 0 ? -1 : Math.max(0, Math.floor((clock.now() - at) / 1000));
  return [
    ['backup_last_time', Math.floor(backups.madeAt / 1000)],
    ['backup_log_last_time', Math.floor(backups.loggedAt / 1000)],
    ['backup_last_status', backups.problem === '' && restoreProblem === '' ? 'ok' : 'err'],
    ['backup_last_error', backups.problem.replace(/\s+/g, ' ')],
    ['backup_restore_problem', restoreProblem.replace(/\s+/g, ' ')],
    ['backup_age_seconds', ageOf(latest.made_at)],
    ['backup_log_age_seconds', ageOf(latest.logged_at)],
    ['backup_overdue', latest.overdue ? 1 : 0],
    ['backup_unrestored', backups.unrestored()],
  ];
}

export function keyspaceFields(server: Server): InfoField[] {
  const fields: InfoField[] = [];
  for (const database of server.group.machine.keyspace.databases) {
    if (database.size === 0) continue;
    const ttl = Math.round(meanTtl(database, server.group.now()));
    const counts = `keys=${database.size},expires=${database.volatileSize},avg_ttl=${ttl}`;
    const hashes = database.expiringHashes > 0 ? `,subexpiry=${database.expiringHashes}` : '';
    fields.push([`db${database.index}`, counts + hashes]);
  }
  return fields;
}

/** This sample size gives an error of a few percent. */
const TTL_SAMPLES = 512;

/** Mean time to live in ms, from evenly spread slots; 0 when none has one. */
function meanTtl(database: Database, now: number): number {
  const { table } = database;
  if (database.volatileSize === 0) return 0;
  const stride = Math.max(1, Math.floor(table.slotCount / TTL_SAMPLES));
  let sum = 0;
  let count = 0;
  for (let slot = 0; slot < table.slotCount; slot += stride) {
    const at = table.expireAt(slot);
    if (at === 0) continue;
    sum += Math.max(0, at - now);
    count++;
  }
  return count === 0 ? 0 : sum / count;
}
