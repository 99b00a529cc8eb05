// The state shared by all client connections, implemented by connection/resp-server.ts. Commands
// and features see only this interface, so they do not depend on connection/.

import type { Clock } from '../../platform/time/clock.js';
import type { Catalogue } from '../commands/catalogue.js';
import type { Group } from '../replica/group.js';
import type { ErrorReply, Reply } from '../resp/reply.js';
import type { Client } from './client.js';
import type { SubscriptionCounts } from './client-state.js';
import type { Gates } from './gates.js';
import type { BalancerChecks } from './health/balancer-checks.js';
import type { Readiness } from './health/readiness.js';
import type { Instruments } from './monitoring/instruments.js';
import type { ServerStats } from './monitoring/stats.js';
import type { Access } from './settings/access.js';
import type { Settings } from './settings/settings.js';
import type { MasterNames } from './topology/master-names.js';
import type { MemberWatch } from './topology/member-watch.js';
import type { Topology } from './topology/topology.js';

/** Client-side caching statistics for INFO. */
export interface TrackingCounts {
  readonly clients: number;
  readonly keys: number;
  /** Number of tracked (key, client) pairs. */
  readonly items: number;
  readonly prefixes: number;
}

/** The status of the scheduled backups that this node makes. */
export interface BackupStatus {
  /** Times of the last full backup and the last log archiving; 0 for never. */
  madeAt: number;
  loggedAt: number;
  /** Why the last attempt failed; empty if it did not. */
  problem: string;
  /** Why `restore` would refuse the latest state. Only the member that takes backups knows. */
  readonly restoreProblem: () => string;
  readonly latest: () => LatestBackup;
  /** The newest backup of an earlier cluster, if this one started empty beside it; else empty. */
  readonly unrestored: () => string;
}

/** What a node knows about its shard's scheduled backups, whichever member took them. */
export interface LatestBackup {
  /** Unix times in ms of the newest full backup and the last log archiving; 0 for none. */
  readonly made_at: number;
  readonly logged_at: number;
  /** True if either of them is more than an hour late. */
  readonly overdue: boolean;
}

/** A Redis replica of this node. */
export interface ReplicaStatus {
  readonly host: string;
  /** From REPLCONF listening-port; 0 if not reported. */
  readonly port: number;
  /** The state names that Redis uses. */
  readonly state: 'wait_bgsave' | 'send_bulk' | 'online';
  readonly offset: number;
  readonly lagSeconds: number;
}

/** The command stream for Redis replicas. */
export interface Replication {
  readonly id: string;
  /** The current stream offset, in bytes. */
  readonly offset: number;
  readonly keptBytes: number;
  readonly replicas: readonly ReplicaStatus[];
}

/** Called when an administrative command is answered, with its arguments without secrets. */
export type ActionListener = (
  client: Pick<Client, 'user' | 'remote'>,
  args: readonly string[],
  reply: Reply,
) => void;

export interface Server {
  readonly clock: Clock;
  readonly group: Group;
  /** Parameters of CONFIG; read live. */
  readonly settings: Settings;
  readonly access: Access;
  /** Slowlog, latency events, rates, facts about the process. */
  readonly instruments: Instruments;
  readonly readiness: Readiness;
  readonly balancers: BalancerChecks;
  readonly members: MemberWatch;
  readonly topology: Topology;
  readonly masterNames: MasterNames;
  /** Numbers of channels and patterns with local subscribers, for INFO. */
  readonly subscriptions: SubscriptionCounts;
  readonly tracking: TrackingCounts;
  /** Null without backup_to. */
  backups: BackupStatus | null;
  /** Null while the command stream is not being recorded. */
  replication: Replication | null;
  /** Numbers of keys with blocked clients, and of those with blocked consumer groups. */
  readonly waits: { readonly keys: number; readonly groupKeys: number };
  /** By client id, in order of connection. */
  readonly clients: Map<number, Client>;
  readonly stats: ServerStats;
  readonly commands: Catalogue;
  readonly gates: Gates;
  /** Keys do not expire before this node reads something (DEBUG SET-ACTIVE-EXPIRE 0). */
  expiresOnRead: boolean;
  /** The error for writes of clients while min-replicas-to-write is not met; else null. */
  tooFewReplicas: ErrorReply | null;
  /** True during shutdown, when new clients are redirected to the leader. */
  redirects: boolean;
  /** The local client whose write is being applied, if any. */
  writer: Client | null;
  readonly onAction: ActionListener;
  /**
   * For features that are created on demand; connection/features.ts tells the others. `run` is
   * called for each connection that ends, after it has left `clients`.
   */
  onClientClosed(run: (client: Client) => void): void;
  /**
   * Calls `run` when this node has skipped entries (snapshot, quarantine) or may stop receiving
   * them (no leader, removal). Connections that rely on notifications must then be closed, so that
   * clients know they may have missed some.
   */
  onGap(run: () => void): void;
  /** Resumes waiting connections and writes replies. Call after applying entries, never during. */
  flushOutputs(): void;
  /** Starts a graceful shutdown (SHUTDOWN, SIGTERM). */
  shutdown(options: { save: boolean }): void;
}
