// What all client connections of this node share, for commands, features and the rest of the
// process; connection/resp-server.ts implements it. Features register here, so that connection/
// does not have to know them by name.

import type { Clock } from '../../platform/clock.js';
import type { Catalogue } from '../commands/catalogue.js';
import type { Command } from '../commands/spec.js';
import type { Group } from '../replica/group.js';
import type { ErrorReply, Reply } from '../resp/reply.js';
import type { Client, SubscriptionCounts } from './client.js';
import type { Instruments } from './instruments/instruments.js';
import type { MemberWatch } from './instruments/members.js';
import type { Readiness } from './instruments/readiness.js';
import type { ServerStats } from './instruments/stats.js';
import type { Topology } from './instruments/topology.js';
import type { Access } from './settings/access.js';
import type { Settings } from './settings/settings.js';

/** For INFO. */
export interface TrackingCounts {
  readonly clients: number;
  readonly keys: number;
  /** Over all keys, who may have them in their caches. */
  readonly items: number;
  readonly prefixes: number;
}

/** Of scheduled backups, as far as this node makes them. */
export interface BackupStatus {
  /** When the last one was complete, and when the log was stored last; 0 for never. */
  madeAt: number;
  loggedAt: number;
  /** Why the last attempt failed; empty if it did not. */
  problem: string;
}

/** A server that follows this one by PSYNC. */
export interface ReplicaStatus {
  readonly host: string;
  /** As it has told; 0 if it has not. */
  readonly port: number;
  /** In the words of Redis. */
  readonly state: 'wait_bgsave' | 'send_bulk' | 'online';
  readonly offset: number;
  readonly lagSeconds: number;
}

/** What they are sent. */
export interface Replication {
  readonly id: string;
  /** Bytes so far. */
  readonly offset: number;
  readonly keptBytes: number;
  readonly replicas: readonly ReplicaStatus[];
}

/** Makes commands wait for some time: CLIENT PAUSE, or maxmemory. */
export interface Gate {
  /** Monotonic ms. */
  readonly until: number;
  /** `name`: lower case; a subcommand is `parent|child`. */
  holds(name: string, mayWrite: boolean): boolean;
  /** The data may not change at all. */
  readonly stopsExpiry?: boolean;
}

export interface Server {
  readonly clock: Clock;
  readonly group: Group;
  /** Parameters of CONFIG; read live. */
  readonly settings: Settings;
  readonly access: Access;
  /** Slowlog, latency events, rates, facts about the process. */
  readonly instruments: Instruments;
  readonly readiness: Readiness;
  readonly members: MemberWatch;
  readonly topology: Topology;
  /** Names with subscribers on this node (INFO stats). */
  subscriptions: SubscriptionCounts;
  tracking: TrackingCounts;
  /** Null without backup_to. */
  backups: BackupStatus | null;
  /** Null while no server follows this one. */
  replication: Replication | null;
  /** Keys for which clients of this node wait, and those whose deletion ends a wait. */
  waits: { readonly keys: number; readonly groupKeys: number };
  /** By client id, in order of connection. */
  readonly clients: Map<number, Client>;
  readonly stats: ServerStats;
  readonly commands: Catalogue;
  readonly gate: Gate | null;
  /** Keys do not expire before this node reads something (DEBUG SET-ACTIVE-EXPIRE 0). */
  expiresOnRead: boolean;
  /** The error for writes of clients while min-replicas-to-write is not met; else null. */
  tooFewReplicas: ErrorReply | null;
  /** New clients are sent to the leader, since this node stops. */
  redirects: boolean;
  /** Whose write is being applied; null for a write of another node or of none of the clients. */
  writer: Client | null;
  /** Replaces the gate; commands that wait are checked again. */
  setGate(gate: Gate | null): void;
  /** Called after each command that a client sent; null while nobody listens, since it costs. */
  onCommand: ((client: Client, args: readonly string[]) => void) | null;
  /**
   * Called when an administrative command is answered, with its arguments without secrets; null
   * while nobody listens. `since` is the feature level from which the action is replicated.
   */
  onAction:
    | ((
        client: Pick<Client, 'user' | 'remote'>,
        args: readonly string[],
        reply: Reply,
        since?: number,
      ) => void)
    | null;
  /**
   * Takes over a command that waits for keys, until it answers it with `Client.resolve`. Null: such
   * commands run once.
   */
  onWait: ((client: Client, command: Command, args: readonly string[]) => void) | null;
  /** `run` is called for each connection that ends, after it has left `clients`. */
  onClientClosed(run: (client: Client) => void): void;
  /**
   * `run` is called when this node has passed over entries (a snapshot, a quarantine), or may hear
   * of none for long (no leader for `write_timeout`, removed). Connections that are told of changes
   * must be closed then, so that their clients know that something may be missing.
   */
  onGap(run: () => void): void;
  /**
   * Lets waiting connections go on and writes out replies. To be called after entries were applied,
   * outside of apply.
   */
  flushOutputs(): void;
  /** Starts the orderly end of the process (SHUTDOWN, SIGTERM). */
  shutdown(options: { save: boolean }): void;
}
