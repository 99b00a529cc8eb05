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

/** Each product adds a field with its figures, as ProductChecks describes. */
export interface ClusterDiagnosis {
  /** The shard of the answering node comes first, with the findings about products and slots. */
  readonly shards: readonly DiagnosedShard[];
  /** The time since the members were asked. */
  readonly age_ms: number;
}
