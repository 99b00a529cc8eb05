// What the page reads from the HTTP API. A browser's code cannot import the types of a server, so
// test/unit/gateway/overview.test.ts compares them.

/** Of the last samples, µs. */
export interface Latency {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** `commit`: until a majority has the write on disk, also the leader, which is `fsync`. */
export type WritePart = 'queue' | 'fsync' | 'commit' | 'apply';

/** What a member says of itself. */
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

export interface Member {
  readonly id: string;
  /** Of its HTTP API; empty if it has none. */
  readonly url: string;
  readonly redis_addr: string;
  readonly raft_addr: string;
  readonly status: 'alive' | 'suspect' | 'dead';
  /** It does not answer because somebody has stopped it. */
  readonly stopped: boolean;
  readonly is_leader: boolean;
  readonly role: string;
  readonly version: string;
  /** Entries that the member has not got yet; null if unknown. */
  readonly lag: number | null;
  /** Null if it did not answer. */
  readonly report: Report | null;
}

export interface Overview {
  /** ms since 1970. */
  readonly time: number;
  readonly answered_by: string;
  readonly cluster: {
    readonly health: 'healthy' | 'degraded' | 'no_quorum';
    readonly leader: string;
    readonly term: number;
    readonly voters: number;
    readonly quorum: number;
  };
  readonly members: readonly Member[];
  /** Those that share the keys, that of the members first; empty if there is one. */
  readonly groups: readonly {
    readonly id: string;
    readonly slots: number;
    readonly addresses: readonly string[];
  }[];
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
  /** How many have the name that is looked for. */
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
  /** When the job was added that waits for longest, ms since 1970. */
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
  /** ids; not all if they are many. */
  readonly jobs: readonly string[];
}

/** Repeated jobs. */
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
  /** Only of one that does not run, ms since 1970. */
  readonly silent_since?: number;
}
