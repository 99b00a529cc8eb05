// A member's status report for cluster-wide views (Reports in replica/group.ts).
// Members may have different versions, so fields are only ever added.

import type { GroupStatus, Latencies } from '../../replica/group.js';
import type { LatestBackup, Server } from '../server.js';
import { memoryReport } from './process.js';

export interface MemberReport {
  readonly state: GroupStatus['role'];
  readonly term: number;
  readonly commit_index: number;
  readonly applied_index: number;
  /** Seconds. */
  readonly uptime: number;
  /** Why it refuses clients now; empty if it does not. */
  readonly problem: string;
  readonly clients: number;
  readonly keys: number;
  /** Request rates of this node's own clients. */
  readonly reads_per_second: number;
  readonly writes_per_second: number;
  /** Bytes; `limit` 0 for none. */
  readonly memory: Readonly<Record<'used' | 'rss' | 'data' | 'limit', number>>;
  readonly disk: {
    /** Null if unknown. */
    readonly free: number | null;
    readonly log: number;
    readonly snapshot: number;
    readonly full: boolean;
  };
  /** `last_unix` 0 for never. */
  readonly snapshot: {
    readonly running: boolean;
    readonly last_unix: number;
    readonly last_ok: boolean;
  };
  readonly latency_us: Latencies;
  /** Why its last scheduled backup failed; empty if it did not, or if it makes none. */
  readonly backup_problem: string;
  /** Null without `backup_to`. */
  readonly backup?: LatestBackup | null;
  /** True with `backup_recipients`. */
  readonly backup_encrypted?: boolean;
  /** Replication lag in entries, by member. Only the leader reports it. */
  readonly lags: Readonly<Record<string, number>>;
  /** The same lags as times. */
  readonly lag_seconds?: Readonly<Record<string, number>>;
}

export function memberReport(server: Server): MemberReport {
  const { group, clock, stats, clients, instruments, settings } = server;
  const status = group.status();
  const disk = group.persistence();
  const { used, rss, dataset } = memoryReport(server);
  const { freeBytes, full } = status.disk;
  // Right after an election, the followers' positions are unknown.
  const heard = status.peers.filter(({ match }) => match > 0);
  return {
    state: status.role,
    term: status.term,
    commit_index: status.commitIndex,
    applied_index: status.appliedIndex,
    uptime: Math.floor((clock.monotonic() - stats.startedAt) / 1000),
    problem: group.refusal()?.text ?? '',
    clients: clients.size,
    keys: group.machine.keyspace.size,
    reads_per_second: Math.round(instruments.readRate.perSecond),
    writes_per_second: Math.round(instruments.writeRate.perSecond),
    memory: { used, rss, data: dataset, limit: settings.values.maxmemory },
    disk: {
      free: Number.isFinite(freeBytes) ? freeBytes : null,
      log: disk.logBytes,
      snapshot: disk.snapshotBytes,
      full,
    },
    snapshot: {
      running: disk.snapshotRunning,
      last_ok: disk.lastSnapshotOk,
      last_unix: Math.floor(disk.lastSnapshotAt / 1000),
    },
    latency_us: group.latencies(),
    backup_problem: server.backups?.problem ?? '',
    backup: server.backups?.latest() ?? null,
    backup_encrypted: settings.values.backupRecipients.length > 0,
    lags: group.leads ? Object.fromEntries(heard.map(({ id, lag }) => [id, lag])) : {},
    lag_seconds: Object.fromEntries(
      status.peers.flatMap(({ id, lagMs }) => (lagMs === undefined ? [] : [[id, lagMs / 1000]])),
    ),
  };
}
