// The operator's view of the shared lists. It contains no secrets. This file has only types, so
// that browser code can import it. Times are Unix time in ms.

/** The state of a login's own webhook. */
export interface WebhookHealth {
  /** The number of events in its outbox. */
  readonly waiting: number;
  readonly dropped: number;
  /** Why the last request has failed; empty if it has succeeded. */
  readonly failure: string;
  /** It has failed or lagged for a minute, or has lost events within the last hour. */
  readonly needsAttention: boolean;
}

export interface LoginSummary {
  readonly name: string;
  readonly state: 'enabled' | 'disabled';
  /** Addresses and `@domain`. Empty: any sender. */
  readonly senders: readonly string[];
  /** Null if the entry only disables a name in the nodes' files. */
  readonly passwordSetAt: number | null;
  /** When the previous password stops working. */
  readonly overlapUntil: number | null;
  /** The origin of its webhook. The rest of the URL may contain a token. */
  readonly webhook?: string | undefined;
  /** Changes with the webhook's URL and secret, and reveals neither. */
  readonly webhookVersion?: string | undefined;
  /** Absent if no event waits for the webhook, and none was dropped. */
  readonly webhookHealth?: WebhookHealth | undefined;
}

/** How much the purge of a login has deleted. */
export interface PurgedLogin {
  /** Queued, held and failed messages, once per destination. */
  readonly messages: number;
  readonly events: number;
  readonly suppressions: number;
  readonly countedDays: number;
  readonly overrides: number;
  readonly limitCounters: number;
  readonly pauses: number;
}

export interface PublicDkimKey {
  readonly selector: string;
  readonly type: 'rsa' | 'ed25519';
  /** The value of `p=` in DNS. */
  readonly publicKey: string;
}

export interface DkimKeySummary extends PublicDkimKey {
  /** A pending key becomes active once DNS shows it, which retires the key before it. */
  readonly state: 'pending' | 'active' | 'retired';
  readonly since: number;
}

export interface SendingDomain {
  readonly name: string;
  readonly keys: readonly DkimKeySummary[];
}

export interface DnsCheck {
  readonly record: 'DKIM' | 'DMARC' | 'SPF' | 'PTR' | 'MX';
  /** The DNS name, or the node and its address. */
  readonly subject: string;
  /** `dns-error`: the lookup failed. `unchecked`: a node's address or keys are unknown. */
  readonly status: 'ok' | 'missing' | 'wrong' | 'dns-error' | 'unchecked';
  readonly detail: string;
  /** The record to publish, in zone file format; empty if there is none. */
  readonly publish: string;
}

export interface DnsReport {
  readonly at: number;
  readonly checks: readonly DnsCheck[];
}

export interface CheckedDomain extends SendingDomain {
  /** Null until the current keys have been checked. */
  readonly dns: DnsReport | null;
}

export interface Suppression {
  readonly address: string;
  readonly source: 'bounce' | 'complaint' | 'manual' | 'import';
  readonly addedAt: number;
  /** Null for a permanent entry. */
  readonly expiresAt: number | null;
  readonly reason: string;
  /** The login scope whose mail is refused. Absent if the entry applies to everybody. */
  readonly login?: string | undefined;
}

/** A limit that a running mail node or policy server has. */
export interface ConfiguredLimit {
  readonly name: string;
  /** What it counts, such as `messages`. */
  readonly of: string;
  /** Whom it counts, such as `user`. */
  readonly by: string;
  /** Such as `100 per 1m, token-bucket`, without any override. */
  readonly rule: string;
}

/** An override of a limit. Values are strings in the syntax of the `limits` setting. */
export interface Override {
  readonly limit: string;
  /** As returned by parseTarget(). */
  readonly target: string;
  /** A number, a size, or `unlimited`. */
  readonly max: string;
  readonly per?: string | undefined;
  readonly burst?: string | undefined;
}

export interface ListPage<Item> {
  /** The size of the whole list. */
  readonly total: number;
  readonly items: readonly Item[];
  /** The cursor of the next page; null on the last page. */
  readonly next: string | null;
}

/** The field `lists` of a mail node's heartbeat. */
export interface ListFacts {
  /** The IDs of the node's secrets. Empty if it ignores stored logins and domains. */
  readonly secrets: readonly string[];
  readonly suppressions: boolean;
  /** How many of its logins and domains the store has lost. Absent without a secret. */
  readonly vanished?: number;
  /** The last recovery that it has finished (recovery.ts). */
  readonly recovery?: string;
  /** Nodes of 0.13.0 unseal the report key while a running node lacks this field. */
  readonly opensReportKey: true;
  /** The digest of its sending profile; empty without key files and direct delivery. */
  readonly profile: string;
  /** Authenticates `profile` (profile-proof.ts). Null without a secret. */
  readonly proof: { readonly at: number; readonly macs: readonly string[] } | null;
}
