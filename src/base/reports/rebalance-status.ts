// The reply of GROUPS PLAN, shared by the store, helios-cli, the HTTP API and the dashboard. This
// file has no imports, because the dashboard compiles without Node's types.

export interface ShardNode {
  readonly id: string;
  /** The client address, `host:port`. */
  readonly address: string;
  readonly leader: boolean;
  /** Null if the node's shard is unavailable. */
  readonly alive: boolean | null;
}

export interface ShardResources {
  readonly keys: number;
  /** Bytes of keys and values on one member. */
  readonly memory: number;
  /** Bytes; 0 for no limit. */
  readonly memory_limit: number;
  /** Reads and writes, summed over the members. */
  readonly ops_per_second: number;
}

export interface ShardSummary {
  readonly id: string;
  readonly count: number;
  /** Slot ranges, such as `0-99,200`. */
  readonly slots: string;
  /** A `drained` shard is marked for removal and has no slots or keys left. */
  readonly state: 'active' | 'draining' | 'drained';
  /** The leader first, and dead nodes last. */
  readonly nodes: readonly ShardNode[];
  /** Null if the shard is unavailable. */
  readonly usage: ShardResources | null;
  /** Why the shard is unavailable, or empty. */
  readonly problem: string;
}

export interface SlotTransfer {
  readonly from: string;
  readonly to: string;
  readonly count: number;
  readonly slots: string;
}

export interface RunningTransfer extends SlotTransfer {
  readonly state: 'copying' | 'deciding' | 'given';
  /** Why the migration is stalled, or empty. */
  readonly problem: string;
}

export interface RebalanceStatus {
  /** A `blocked` rebalance continues by itself once `problem` is resolved. */
  readonly state: 'idle' | 'running' | 'blocked' | 'paused';
  readonly problem: string;
  /** True if adding a shard starts a rebalance. */
  readonly auto: boolean;
  /** The slots that the rebalancer has been asked to migrate and has not migrated yet. */
  readonly remaining_slots: number;
  /** The migrations that would balance the cluster, whether or not a rebalance is running. */
  readonly plan: readonly SlotTransfer[];
  /** The migrations in progress, including manual ones. */
  readonly migrations: readonly RunningTransfer[];
  /** Slots that rebalancing leaves where they are. */
  readonly pinned_slots: readonly number[];
  readonly shards: readonly ShardSummary[];
}
