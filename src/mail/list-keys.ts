// The keys of the shared lists. They have the hash tag of the cluster keys, so they are on one
// shard and are never evicted.

export interface ListKeys {
  /** Hash: the encrypted records and their change log (lists/lua/put-record.lua). A reserved key. */
  readonly sealed: string;
  /** Hashes: name -> summary in clear. Nodes take no values from them. */
  readonly login: string;
  readonly domain: string;
  readonly settings: string;
  /** Set: `<kind>:<name>` of the records that vanished without being removed. */
  readonly lost: string;
  /** Hash: list -> `intact` or `lost` (flush-markers.ts). */
  readonly states: string;
  /** Hash: domain -> result of its last DNS check. */
  readonly dnsChecks: string;
  /** Sorted set in lexical order (suppression-store.ts). */
  readonly suppressions: string;
  /** Sorted set: identity of an expiring suppression -> expiry in ms. */
  readonly expiries: string;
  /** Sorted sets: digest of an address -> its last delivery, or when a refusal was doubted. */
  readonly delivered: string;
  readonly doubted: string;
  /** With a destination, a string: its latest unknown mailboxes (lists/lua/weigh-outcomes.lua). */
  readonly runPrefix: string;
  /** With an ID, a string: the answer to a relayed request (admin/relay.ts). */
  readonly answerPrefix: string;
  /** String: what the DNS check needs to know of a node (sending-profile.ts). */
  profile(digest: string): string;
}

export function listKeys(namespace: string): ListKeys {
  const prefix = `${namespace}{cluster}:lists:`;
  return {
    sealed: `${prefix}sealed`,
    login: `${prefix}logins`,
    domain: `${prefix}domains`,
    settings: `${prefix}settings`,
    lost: `${prefix}lost`,
    states: `${prefix}states`,
    dnsChecks: `${prefix}dns-checks`,
    suppressions: `${prefix}suppressions`,
    expiries: `${prefix}expiries`,
    delivered: `${prefix}delivered`,
    doubted: `${prefix}doubted`,
    runPrefix: `${prefix}run:`,
    answerPrefix: `${prefix}answer:`,
    profile: (digest) => `${prefix}profile:${digest}`,
  };
}
