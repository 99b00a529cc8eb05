// Response types of the HTTP API, shared by the routes and the dashboard. This file has no imports,
// because the dashboard compiles without Node's types.

/** Statistics of recent samples, in µs. */
export interface Latency {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** `commit`: until a quorum has the write on disk. It includes the leader's own `fsync`. */
export type WritePart = 'queue' | 'fsync' | 'commit' | 'apply';

/** The part of a member's MemberReport that the dashboard relies on. */
export interface Report {
  readonly state: string;
  readonly applied_index: number;
  /** Seconds. */
  readonly uptime: number;
  /** Why it refuses clients now, or empty. */
  readonly problem: string;
  readonly clients: number;
  readonly keys: number;
  readonly reads_per_second: number;
  readonly writes_per_second: number;
  /** Bytes; without a limit `limit` is 0. */
  readonly memory: { readonly used: number; readonly limit: number };
  /** Bytes; null if unknown. */
  readonly disk: {
    readonly free: number | null;
    readonly snapshot: number;
    readonly full: boolean;
  };
  /** Until the first one, `last_unix` is when the node started. */
  readonly snapshot: {
    readonly running: boolean;
    readonly last_unix: number;
    readonly last_ok: boolean;
  };
  readonly latency_us: Readonly<Record<WritePart, Latency>>;
}

export type MemberState = 'alive' | 'suspect' | 'dead';

/** Field names follow RivetQ. */
export interface ApiMember {
  readonly id: string;
  /** Where its HTTP API is, `host:port`; empty if it has none, or has not been met yet. */
  readonly addr: string;
  readonly url: string;
  readonly redis_addr: string;
  readonly raft_addr: string;
  readonly status: MemberState;
  /** True if the member is down because of a graceful shutdown. */
  readonly stopped: boolean;
  readonly is_leader: boolean;
  /** 0 if this node has not heard of it since its start. */
  readonly last_seen_unix: number;
  readonly role: 'voter' | 'learner' | 'leaving';
  /** The role that the member has once it has caught up. */
  readonly wanted_role: 'voter' | 'spare' | 'replica';
  /** Empty if unknown. */
  readonly zone: string;
  readonly priority: number;
  /** Fingerprint of its public key. */
  readonly key: string;
  /** The Helios version that the member runs. */
  readonly version: string;
}

export interface ApiShard {
  readonly id: string;
  /** Number of slots that the shard owns. */
  readonly slots: number;
  readonly nodes: readonly string[];
  /** Where clients reach them, `host:port`. */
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
  /** ms since 1970. */
  readonly time: number;
  readonly answered_by: string;
  readonly cluster: {
    readonly id: string;
    readonly health: ClusterHealthName;
    /** Empty while there is none. */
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

/** The last hour, in steps. Values are as in Report; null is unknown. */
export type ApiHistory = Readonly<
  Record<'writes' | 'reads' | WritePart, readonly (number | null)[]>
> & {
  /** Seconds. */
  readonly step: number;
  /** When the last step began, seconds since 1970. */
  readonly until: number;
};

export interface QueueList {
  /** When they were counted, ms since 1970. */
  readonly time: number;
  readonly queues: readonly Queue[];
  readonly total: number;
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
  /** When the oldest waiting job was added, ms since 1970. */
  readonly oldest_at: number | null;
  /** Why all numbers are 0: it is not a queue, or another program has overwritten its keys. */
  readonly problem?: string;
}

export type ApiJobState = 'dead' | 'ready' | 'delayed' | 'held' | 'leased';

/** Times are ms since 1970. */
export interface ApiJob {
  readonly id: string;
  readonly place: ApiJobState;
  /** When it is due, its lease ends, or it failed. */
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

/** What a limit has refused in the last minutes. */
export interface Refusals {
  readonly of: 'mail' | 'postfix' | 'jobs';
  /** Of the limit, or of the queue whose limit it is. */
  readonly name: string;
  readonly refused: number;
}

export interface ApiUser {
  readonly username: string;
  readonly role: 'admin' | 'user' | 'readonly';
  /** Seconds; not there without a login. */
  readonly expires_in?: number;
}

export interface MailNode {
  readonly node_id: string;
  readonly region: string;
  /** ms since 1970. */
  readonly started_at: number;
  /** SMTP sessions. */
  readonly connections: number;
  readonly deliveries: number;
  /** The size of the shared queue and its limit, 0 for none. Older nodes do not report them. */
  readonly queue_bytes?: number;
  readonly queue_max_bytes?: number;
  /** Why new mail gets 452; empty if it is accepted. */
  readonly queue_refusal?: string;
  /** `active` if it takes mail, `draining` before `maintenance`, `failed` if it died. */
  readonly state: string;
  /** Set only for a node that is down; ms since 1970. */
  readonly silent_since?: number;
}
