// The reports of the key browser and of the usage statistics, as the HTTP API and RAFT.USAGE return
// them. Keys and arguments are text in which `\\` is a backslash and `\xNN` an unprintable byte.

import type { DeclaredKind } from '../protocol/key-declarations.js';

export const KEY_TYPES = ['string', 'hash', 'list', 'set', 'zset', 'stream'] as const;
export type KeyType = (typeof KEY_TYPES)[number];

export interface PartialReport {
  /** One sentence for each node or shard that the report does not cover. */
  readonly missing: readonly string[];
}

export interface KeySummary {
  readonly db: number;
  readonly key: string;
  readonly type: KeyType;
  /** As in MEMORY USAGE. */
  readonly bytes: number;
  /** Bytes of a string, or elements of a collection. */
  readonly length: number;
  /** Null if the key does not expire. */
  readonly ttl_ms: number | null;
  /** True for the keys of queues, change feeds and coordination. */
  readonly read_only: boolean;
}

export interface KeySearchPage extends PartialReport {
  readonly keys: readonly KeySummary[];
  /** Continues the search; null at its end. A page can be empty before the end. */
  readonly cursor: string | null;
}

export interface ValueText {
  readonly text: string;
  /** True if `text` is escaped like a key. */
  readonly binary: boolean;
  readonly omitted_bytes: number;
  /** Set on a truncated element. With this parameter, the route pages through the element. */
  readonly element?: string;
  /** Set on the name of a hash field that has its own expiry. Unix time in ms. */
  readonly expires_at?: number;
}

export interface ValuePage extends KeySummary {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly ValueText[])[];
  /** Selects the next page; null on the last. */
  readonly cursor: string | null;
  /** Unix time in ms; null if the key does not expire. */
  readonly expires_at: number | null;
  readonly may_delete: boolean;
  readonly may_expire: boolean;
}

export interface PrefixUsage {
  readonly db: number;
  readonly prefix: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface KeyMemoryReport extends PartialReport {
  /** Totals, including the keys that belong to no listed prefix. */
  readonly keys: number;
  readonly bytes: number;
  readonly estimated: boolean;
  readonly prefixes: readonly PrefixUsage[];
  readonly largest: readonly KeySummary[];
}

export interface RuleUsage {
  readonly kind: DeclaredKind | 'cache';
  readonly name: string;
  /** `undeclared` counts library keys that only their layout protects, and `none` all others. */
  readonly source: 'setting' | 'default' | 'declared' | 'undeclared' | 'none';
  /** The keys for which this rule decides. */
  readonly keys: number;
  readonly bytes: number;
  /** How many of these keys may be evicted under the current maxmemory and its policy. */
  readonly evictable: number;
  /** True if another rule decides for some or all keys that this one matches. */
  readonly overruled: boolean;
}

export interface KeyRulesReport extends PartialReport {
  readonly rules: readonly RuleUsage[];
  /** Absent in the part of one shard, and in the report of a node of 0.13.0. */
  readonly eviction?: { readonly maxmemory: number; readonly policy: string };
}

export interface CommandLoad {
  readonly name: string;
  readonly calls: number;
  readonly micros: number;
}

export interface CpuReport extends PartialReport {
  readonly duration_ms: number;
  readonly users: readonly CommandLoad[];
  /** Named by SHA-1 or function name. `source` is the start of a script, or empty. */
  readonly scripts: readonly (CommandLoad & { readonly source: string })[];
  /** Sorted by calls. */
  readonly keys: readonly (CommandLoad & { readonly db: number })[];
}

export interface SlowCommand {
  readonly node: string;
  /** Unix time in ms. */
  readonly time: number;
  readonly micros: number;
  readonly user: string;
  readonly address: string;
  readonly client_name: string;
  readonly db: number;
  readonly args: readonly string[];
  /** True if arguments were omitted because they may name a key that the caller cannot read. */
  readonly redacted: boolean;
}

export interface SlowlogReport extends PartialReport {
  /** Newest first. */
  readonly entries: readonly SlowCommand[];
}

export interface ClientSummary {
  readonly node: string;
  readonly address: string;
  readonly name: string;
  readonly user: string;
  readonly commands: number;
  readonly last_command: string;
  readonly idle_ms: number;
  readonly bytes: number;
}

export interface ClientsReport extends PartialReport {
  readonly total: number;
  /** The clients with the largest buffers, then those with the most commands. */
  readonly clients: readonly ClientSummary[];
}
