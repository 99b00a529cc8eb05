// All feature gates. A cluster's feature level is the highest level that every member supports
// and offers (`atlas.max_feature_level`).
//
// A change needs a gate if an older member would apply an entry differently or reject a message: a
// new command, a different result or work count, a new cluster setting. Below its gate the code
// must behave as released, including on log replay. Never change the value of a released gate.
// FEATURE_LEVEL in store/commands/spec.ts is the highest level that this build supports.

/** The level of the first release, and of everything without a gate. */
export const BASE_LEVEL = 1;

/**
 * The level of the previous release. Every running member offers at least this level, and no client
 * is served below it. Lower levels occur only in stored data, which is raised when it is opened.
 */
export const FLOOR_LEVEL = 12;

/** The version that introduced FLOOR_LEVEL. */
export const FLOOR_VERSION = '0.13.0';

/** By major and minor version. 0.2.0 supports level 2, but reports itself as 0.1.0. */
const LEVELS_OF_VERSIONS: ReadonlyMap<string, number> = new Map([
  ['0.1', BASE_LEVEL],
  ['0.3', 3],
  ['0.4', 4],
  ['0.5', 5],
  ['0.6', 6],
  ['0.7', 7],
  ['0.8', 8],
  ['0.9', 9],
  ['0.10', 9],
  ['0.11', 10],
  ['0.12', 11],
  ['0.13', 12],
  ['0.14', 13],
]);

/** The highest level that a version such as `0.6.0` supports. Null for an unknown or later one. */
export function featureLevelOf(version: string): number | null {
  return LEVELS_OF_VERSIONS.get(/^\d+\.\d+/.exec(version)?.[0] ?? '') ?? null;
}

// Level 2.

/** The history of changed keys that WATCH needs has a size limit in bytes. */
export const WATCH_HISTORY_LIMIT_LEVEL = 2;

// Level 3: version 0.3.0.

/** ACL rules may name databases, and commands that only other servers have. */
export const EXTENDED_ACL_RULES_LEVEL = 3;
/** In `apply`, the ACL pattern `~*` excludes the keys of store/machine/replay/reserved-keys.ts. */
export const RESERVED_KEYS_LEVEL = 3;
/** The audit log is a part of the replicated state instead of a key. */
export const AUDIT_LOG_LEVEL = 3;
/** Adds GROUPS and the replicated slot map. */
export const SHARDING_LEVEL = 3;
/** Adds imports from other servers. */
export const IMPORT_LEVEL = 3;
/** Adds FUNCTION and FCALL. */
export const FUNCTIONS_LEVEL = 3;
/** Adds the geospatial commands. */
export const GEO_LEVEL = 3;
/** Adds the HyperLogLog commands. */
export const HYPERLOGLOG_LEVEL = 3;
/** Adds expiry of hash fields. */
export const FIELD_EXPIRY_LEVEL = 3;
/** Adds SET IFEQ and DELIFEQ. */
export const IFEQ_LEVEL = 3;
/** Adds MSETEX. */
export const MSETEX_LEVEL = 3;
/** BITCOUNT accepts a start without an end. */
export const BITCOUNT_START_LEVEL = 3;
/** Adds HSCAN NOVALUES and ZSCAN NOSCORES. */
export const SCAN_NAMES_ONLY_LEVEL = 3;
/** XREAD accepts the id `+`. */
export const XREAD_LAST_ENTRY_LEVEL = 3;
/** RESTORE accepts the dumps of Redis 7.4, Redis 8 and Valkey 9. */
export const RESTORE_FORMATS_LEVEL = 3;
/** Scripts cannot change the metatables of read-only tables. */
export const STRICT_LUA_LEVEL = 3;
/** The fuel budget of a script has a minimum and a reserve. */
export const FUEL_RESERVE_LEVEL = 3;
/** Scripts are charged for KEYS and for copying a stream. */
export const BULK_WORK_LEVEL = 3;
/** Scripts may call some server commands, such as INFO, and get deterministic replies. */
export const SCRIPT_SERVER_COMMANDS_LEVEL = 3;
/** `redis.acl_check_cmd` and first-argument ACL rules always see the commands up to this level. */
export const ACL_LOOKUP_LEVEL = 3;

// Level 4: version 0.4.0.

/** Entries carry memory limits. */
export const MEMORY_LIMITS_LEVEL = 4;
/** Adds RAFT.REPLICATION. */
export const REPLICATION_FACTOR_LEVEL = 4;
/** ACL checks in scripts use the selected database instead of database 0. */
export const SCRIPT_DATABASE_LEVEL = 4;
/** The scripts of a transaction share one fuel budget, and loading a library costs fuel. */
export const SHARED_BUDGET_LEVEL = 4;
/** A script that returns a plain array uses no fuel for looking up fields such as `err` in it. */
export const ARRAY_REPLY_LEVEL = 4;
/** Scripts start from a compact Lua heap, which changes addresses and the fuel of allocations. */
export const COMPACT_IMAGE_LEVEL = 4;
/**
 * The function index depends only on the list of libraries. Below this level, FUNCTION RESTORE
 * REPLACE can drop a function that moves between libraries from the index, and another library can
 * then register the same name.
 */
export const FUNCTION_INDEX_LEVEL = 4;
/** Stream entries that were trimmed unread no longer count as lag. */
export const TRIMMED_LAG_LEVEL = 4;
/** Adds XDELEX, XACKDEL, and reference policies in XADD and XTRIM. */
export const STREAM_REFERENCES_LEVEL = 4;
/** Adds DELEX, DIGEST, and the conditions of SET other than IFEQ. */
export const VALUE_CONDITIONS_LEVEL = 4;
/** Adds DEBUG POPULATE. Older members would refuse an ACL rule that names it. */
export const POPULATE_LEVEL = 4;
/**
 * `apply` checks the importing user's permissions and every database that an imported command
 * touches, and stream consumers get the real time as their last activity.
 */
export const CHECKED_IMPORT_LEVEL = 4;
/** Shards exchange users and functions in chunked sections instead of one message. */
export const COMMON_SECTIONS_LEVEL = 4;
/** A shard that is added twice no longer lists itself among the other shards. */
export const SELF_LISTING_LEVEL = 4;
/** Adds the rebalancer and its replicated policy. */
export const REBALANCER_LEVEL = 4;
/** Every shard accepts changes of users, settings and functions, and forwards them to slot 0. */
export const FORWARDING_LEVEL = 4;
/** `apply` refuses SPUBLISH if another shard owns the channel's slot. */
export const SHARD_CHANNELS_LEVEL = 4;
/** The log records which other shards are unreachable. */
export const SHARD_HEALTH_LEVEL = 4;
/** Shard secrets are stored encrypted and can be rotated. */
export const SEALED_SECRETS_LEVEL = 4;
/** `apply` itself rejects slot migration steps that are late or out of order. */
export const STEP_GUARDS_LEVEL = 4;

// Level 5: version 0.5.0.

/** Adds RAFT.UNFENCE. Older members would refuse an ACL rule that names it. */
export const UNFENCE_LEVEL = 5;
/** Adds AUDIT.NOTE. Older members would refuse an ACL rule that names it. */
export const AUDIT_NOTE_LEVEL = 5;
/**
 * The layout of the key tables is replicated state, and digests cover it. SCAN, RANDOMKEY and
 * DBSIZE work in scripts as they do outside.
 */
export const KEY_LAYOUT_LEVEL = 5;
/** Entries carry a disk limit, up to which mail bodies do not count as memory. */
export const EXTERNAL_STRINGS_LEVEL = 5;
/** CL.THROTTLE reads a stored time in seconds. */
export const THROTTLE_SECONDS_LEVEL = 5;
/** The script cache evicts scripts of EVAL. Loaded scripts, functions and users have limits. */
export const BOUNDED_STATE_LEVEL = 5;
/** A Lua finalizer can no longer corrupt a string that a library function is returning. */
export const SAFE_FINALIZERS_LEVEL = 5;
/** A removed shard keeps redirecting clients, and the other shards remember its removal. */
export const SHARD_REMOVAL_LEVEL = 5;
/** A recovered shard keeps a complete incoming migration, and records the slots that it has lost. */
export const SHARD_RECOVERY_LEVEL = 5;
/** The log records stalled migrations, lagging read replicas and oversized queue moves. */
export const SHARD_CONDITION_LEVEL = 5;
/** In scripts, COMMAND DOCS omits the descriptions, which change between versions. */
export const STABLE_DOCS_LEVEL = 5;
/** Adds RAFT.PRIMARY. Older members would refuse an ACL rule that names it. */
export const PRIMARY_CHECK_LEVEL = 5;
/** For WATCH, SWAPDB in a script changes every key, even if the databases are small. */
export const SCRIPT_SWAP_LEVEL = 5;
/** Changing a HyperLogLog counts the same work however its string is stored. */
export const SKETCH_WORK_LEVEL = 5;
/** Adds RAFT.USAGE and GROUPS INSPECT. Older members would refuse an ACL rule that names them. */
export const USAGE_REPORTS_LEVEL = 5;
/** Adds FEED, and the definitions of change feeds in snapshots and slot migrations. */
export const FEEDS_LEVEL = 5;

// Level 6: version 0.6.0.

/** A transaction that aborts for lack of WATCH history pins its keys, so that a retry succeeds. */
export const PINNED_WATCHES_LEVEL = 6;
/** Change feeds drop the pending IDs of trimmed events, and report a disaster recovery. */
export const FEED_UPKEEP_LEVEL = 6;
/** In `apply`, the ACL pattern `~*` also excludes the key of the mail logins and DKIM keys. */
export const SEALED_LISTS_LEVEL = 6;
/**
 * Collections count as the bytes that they are stored as (store/keyspace/memory.ts). A request may
 * read or deliver only as many elements as fit into memory, and skipping expired fields counts no
 * work.
 */
export const COMPACT_SIZES_LEVEL = 6;

// Level 7: version 0.7.0.

/**
 * Working memory is counted per element in every encoding, and released after each command
 * (store/commands/working-memory.ts). A stored result must fit under the hard limit.
 */
export const WORKING_MEMORY_LEVEL = 7;
/** Scripts that repeatedly exhaust their budget are suspended. */
export const SCRIPT_SUSPENSION_LEVEL = 7;
/** The script cache keeps the markers of the mail lists, and slot migrations carry them. */
export const MARKER_SCRIPTS_LEVEL = 7;

// Level 8: version 0.8.0.

/** A command may use the capacity that the data leaves free, and its estimate is more exact. */
export const SPARE_MEMORY_LEVEL = 8;

/** Lua hashes every byte of a string, for less fuel. This changes the order of `pairs`. */
export const FULL_STRING_HASH_LEVEL = 8;
/** A script that shrinks the data earns more fuel. */
export const EARNED_FUEL_LEVEL = 8;
/** A script is first suspended for one key, and wider suspensions spare keys that completed. */
export const KEYED_SUSPENSION_LEVEL = 8;
/** A consumer group's read counter includes the entries that were trimmed or deleted unread. */
export const EXACT_LAG_LEVEL = 8;
/** GEOSEARCH ANY counts only the members that it visits, and HRANDFIELD skips expired fields. */
export const PARTIAL_WALKS_LEVEL = 8;
/** Adds INCREX. */
export const INCREX_LEVEL = 8;
/** Adds the setting `reliable_pops`, the pops that it keeps, and the internal command POPS. */
export const RELIABLE_POPS_LEVEL = 8;
/** A flush that erases queued mail or rate limit overrides leaves a marker script. */
export const FLUSHED_MAIL_LEVEL = 8;

// Level 10: version 0.11.0.

/** `apply` checks the destination that SORT and COPY really use if they repeat STORE or DB. */
export const EXACT_DESTINATIONS_LEVEL = 10;

// Level 11: version 0.12.0.

/**
 * A script or transaction that is stopped for work or memory is rolled back, and scripts get a
 * larger budget.
 */
export const ATOMIC_SCRIPTS_LEVEL = 11;
/** Adds POPS keep, with which a node returns the elements of a pop whose reply it never sent. */
export const UNSENT_POPS_LEVEL = 11;
/** Adds SUBSCRIBERS and the replicated subscriber counts, which PUBLISH and PUBSUB give scripts. */
export const SCRIPT_SUBSCRIBERS_LEVEL = 11;
/** Adds GROUPS ENCRYPT, with which shards encrypted their links without TLS. */
export const ENCRYPTED_LINKS_LEVEL = 11;

// Level 12: version 0.13.0.

/** Adds GROUPS STARTTLS, which replaces GROUPS ENCRYPT. */
export const SHARD_TLS_LEVEL = 12;
/** Adds GROUPS SYNC. */
export const SHARD_SYNC_LEVEL = 12;
/** The cluster remembers edits of its members' files and revoked passwords, to apply an edit once. */
export const SETTING_EDITS_LEVEL = 12;
/** Adds KEYRULES, `cache_prefixes` and `kept_prefixes`. Declarations replace rules by name. */
export const KEY_RULES_LEVEL = 12;
/** A full store admits the calls of consumers (store/commands/full-store.ts). */
export const FULL_STORE_LEVEL = 12;
/** In scripts, INFO shows maxmemory and its policy. */
export const SCRIPT_MAXMEMORY_LEVEL = 12;
/** Adds IMPORT PART and IMPORT PURGE, which import one database or some of its key prefixes. */
export const PARTIAL_IMPORT_LEVEL = 12;
/** Adds COMMANDLOG. */
export const COMMANDLOG_LEVEL = 12;
/** Adds IDMP and IDMPAUTO in XADD, XCFGSET, XIDMPRECORD, and their state in streams. */
export const IDEMPOTENT_XADD_LEVEL = 12;
/** Adds CLAIM in XREADGROUP. */
export const READ_CLAIM_LEVEL = 12;

// Level 13: version 0.14.0.

/** In a full store, a script may move an element only from a list under a rule `queue`. */
export const DECLARED_MOVES_LEVEL = 13;
/** The name of a rate limiter's key no longer exempts a script from suspension. */
export const DECLARED_LIMITS_LEVEL = 13;
/** A script or transaction that tries to write a key of a running import is undone. */
export const ATOMIC_IMPORT_REFUSAL_LEVEL = 13;
/** Adds EXPORT and IMPORT HISTORY, and the record of finished imports and exports. */
export const EXPORT_LEVEL = 13;
/** Scripts find Valkey's version constants, and slow library calls cost more fuel. */
export const LIBRARY_FUEL_LEVEL = 13;
