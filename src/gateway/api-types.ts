// Response types of the HTTP API, shared by the routes and the dashboard. This file has no imports,
// because the dashboard compiles without Node's types.

/** Statistics of recent samples, in µs. */
export interface Latency {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Stages of a write. `commit` lasts until a quorum has it on disk, and includes `fsync`. */
export type WriteStage = 'queue' | 'fsync' | 'commit' | 'apply';

/** The part of a member's MemberReport that the dashboard relies on. */
export interface Report {
  readonly state: string;
  readonly applied_index: number;
  /** Time since the node started, in seconds. */
  readonly uptime: number;
  /** Why the member currently refuses clients; empty if it serves them. */
  readonly problem: string;
  readonly clients: number;
  readonly keys: number;
  readonly reads_per_second: number;
  readonly writes_per_second: number;
  /** In bytes. `limit` applies to `data`, and 0 means unlimited. */
  readonly memory: { readonly used: number; readonly data: number; readonly limit: number };
  /** Sizes in bytes. `free` is null if it is unknown. */
  readonly disk: {
    readonly free: number | null;
    readonly snapshot: number;
    readonly full: boolean;
  };
  /** Before the first snapshot, `last_unix` is the node's start time. */
  readonly snapshot: {
    readonly running: boolean;
    readonly last_unix: number;
    readonly last_ok: boolean;
  };
  readonly latency_us: Readonly<Record<WriteStage, Latency>>;
}

export type MemberState = 'alive' | 'suspect' | 'dead';

/** Field names follow RivetQ. */
export interface ApiMember {
  readonly id: string;
  /** The HTTP API's `host:port`; empty if the API is off or the member has never connected. */
  readonly addr: string;
  readonly url: string;
  readonly redis_addr: string;
  readonly raft_addr: string;
  readonly status: MemberState;
  /** See docs/reference/conditions.md. */
  readonly conditions: readonly string[];
  /** True if its conditions keep clients or the quorum from relying on the member. */
  readonly degraded: boolean;
  /** True if the member is down because of a graceful shutdown. */
  readonly stopped: boolean;
  readonly is_leader: boolean;
  /** 0 if this node has not heard from the member since starting. */
  readonly last_seen_unix: number;
  readonly role: 'voter' | 'learner' | 'leaving';
  /** The role that the member has once it has caught up. */
  readonly wanted_role: 'voter' | 'spare' | 'replica';
  /** Empty if unknown. */
  readonly zone: string;
  readonly priority: number;
  /** Fingerprint of the member's public key. */
  readonly key: string;
  /** The Helios version that the member runs. */
  readonly version: string;
}

export interface ApiShard {
  readonly id: string;
  /** Number of slots that the shard owns. */
  readonly slots: number;
  readonly nodes: readonly string[];
  /** The nodes' client addresses, as `host:port`. */
  readonly addresses: readonly string[];
}

export type ClusterHealthName = 'healthy' | 'degraded' | 'no_quorum';

export interface Member extends ApiMember {
  /** Entries behind the leader; null if unknown. */
  readonly lag: number | null;
  /** Age of the oldest entry that the member lacks; null if unknown. */
  readonly lag_seconds: number | null;
  /** Null if the member did not respond. */
  readonly report: Report | null;
}

export interface Overview {
  /** Unix time in ms. */
  readonly time: number;
  readonly answered_by: string;
  readonly cluster: {
    readonly id: string;
    readonly health: ClusterHealthName;
    /** Empty if there is no leader. */
    readonly leader: string;
    readonly term: number;
    readonly commit_index: number;
    readonly voters: number;
    readonly quorum: number;
    readonly change: 'none' | 'joint' | 'uncommitted';
    readonly transferring_to: string;
  };
  readonly members: readonly Member[];
  /** The shards, this node's first; empty in an unsharded cluster. */
  readonly groups: readonly ApiShard[];
}

/** Time series of the last hour, in the units of Report. Null marks a missing sample. */
export type ApiHistory = Readonly<
  Record<'writes' | 'reads' | WriteStage, readonly (number | null)[]>
> & {
  /** Seconds between samples. */
  readonly step: number;
  /** Start of the last sample, as Unix time in seconds. */
  readonly until: number;
  /** The members that have answered, but lack samples, as after a restart. Absent in 0.13.0. */
  readonly incomplete?: readonly string[];
};

export interface QueueList {
  /** When the statistics were read, as Unix time in ms. */
  readonly time: number;
  readonly queues: readonly Queue[];
  readonly total: number;
  /** True if the caller's key patterns may hide queues. It does not tell whether any exist. */
  readonly is_restricted: boolean;
  /** Number of queues that match the search. */
  readonly found: number;
  readonly failed: { readonly queues: number; readonly jobs: number };
}

export interface Queue {
  readonly name: string;
  readonly ready: number;
  readonly delayed: number;
  readonly held: number;
  readonly inflight: number;
  readonly dlq: number;
  readonly paused: boolean;
  readonly totals: Readonly<Record<string, number>>;
  /** When the oldest waiting job was added, as Unix time in ms. */
  readonly oldest_at: number | null;
  /** Set if the name is invalid or the queue's keys are corrupt. All counts are then 0. */
  readonly problem?: string;
}

export type ApiJobState = 'dead' | 'ready' | 'delayed' | 'held' | 'leased';

/** Times are Unix times in ms. */
export interface ApiJob {
  readonly id: string;
  readonly place: ApiJobState;
  /** The due time, lease expiry or failure time, depending on the job's state. */
  readonly at: number | null;
  readonly tries: number;
  readonly max_retries: number;
  /** Why the last attempt failed. */
  readonly reason: string;
  readonly priority: number;
  readonly group: string;
  readonly enqueued_at: number;
}

export interface ApiJobBrief extends ApiJob {
  readonly payload_start: string;
}

export interface Worker {
  readonly name: string;
  /** Job ids; a long list is truncated. */
  readonly jobs: readonly string[];
}

/** A cron or interval schedule. */
export interface Schedule {
  readonly name: string;
  readonly next_at: number | null;
}

export interface ApiUser {
  readonly username: string;
  readonly role: 'admin' | 'user' | 'readonly';
  /** Seconds until the token expires; absent without a token. */
  readonly expires_in?: number;
  /** Present after a login, and if the request was authenticated by its cookie. */
  readonly token?: string;
}

/** What a dashboard page needs to choose a member, before and after its login. */
export interface DashboardMembers {
  /** A hash of the cluster's ID. */
  readonly cluster: string;
  /** The node that answers. */
  readonly node: string;
  readonly removed: boolean;
  /** The members that serve the HTTP API. */
  readonly members: readonly { readonly id: string; readonly url: string }[];
}

/** A part of the IDs of jobs or messages. An ID can occur in several parts. */
export interface IdPage {
  readonly ids: readonly string[];
  /** The cursor of the next part. Missing in the last one. */
  readonly next?: string;
}

export interface AuditAction {
  /** A stream ID, so later actions have higher IDs. */
  readonly id: string;
  /** Unix time in ms. */
  readonly time: number;
  readonly node: string;
  readonly user: string;
  /** Address of the client. */
  readonly from: string;
  readonly action: string;
  readonly result: string;
}
