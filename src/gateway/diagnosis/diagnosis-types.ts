// The response of /v1/diagnosis. This file has no imports, because the dashboard uses it too.

export interface ApiFinding {
  readonly level: 'problem' | 'warning';
  /** Empty unless the finding is about one member. */
  readonly member: string;
  readonly what: string;
  readonly advice: string;
}

/** In bytes. A limit of 0 means none. */
export interface MemberResources {
  readonly memory: number;
  /** The lower of `maxmemory` and the hard memory limit. */
  readonly memory_limit: number;
  readonly disk: number;
  /** Null if unknown. */
  readonly disk_free: number | null;
  /** Message bodies and job data that are kept on disk instead of in memory. */
  readonly external: number;
  readonly external_limit: number;
}

export interface DiagnosedMember {
  readonly id: string;
  readonly zone: string;
  /** As in `helios-cli status`. */
  readonly state: string;
  readonly is_voter: boolean;
  readonly is_replicating: boolean;
  /** Entries behind the leader; null if unknown. */
  readonly lag: number | null;
  /** The members to which its link is down, according to either end. */
  readonly broken_links: readonly string[];
  /** Null if the member did not report them. */
  readonly resources: MemberResources | null;
}

export interface DiagnosedShard {
  /** Empty in an unsharded cluster. */
  readonly id: string;
  readonly slots: number;
  readonly leader: string;
  /** How many more voters can fail. Negative without a write quorum. */
  readonly failure_tolerance: number;
  /** Null without scheduled backups. `age_seconds` is null before the first backup. */
  readonly backup: {
    readonly age_seconds: number | null;
    readonly overdue: boolean;
    readonly is_restorable: boolean;
  } | null;
  readonly members: readonly DiagnosedMember[];
  readonly findings: readonly ApiFinding[];
}

export interface MailQueueFigures {
  /** All queued messages, including the deferred and held ones. */
  readonly messages: number;
  readonly deferred: number;
  readonly held: number;
  /** Those that have waited for over an hour, without held mail. */
  readonly old: number;
  readonly nodes: number;
  /** The mail nodes that are in service. */
  readonly active_nodes: number;
}

export interface ClusterDiagnosis {
  /** The shard of the answering node comes first, and has the findings about mail and slots. */
  readonly shards: readonly DiagnosedShard[];
  /** Null without mail, or if the queue cannot be read. */
  readonly mail: MailQueueFigures | null;
  /** The time since the members were asked. */
  readonly age_ms: number;
}
