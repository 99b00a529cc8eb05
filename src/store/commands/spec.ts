// The definition of a command. One row holds all of its metadata except the syntax (syntaxes.ts).
// COMMAND, ACL, dispatch, the state machine, scripts and the slow log all read the rows, and no
// other table is keyed by command name.

import { BASE_LEVEL } from '../../base/feature-levels.js';
import type { Rng } from '../base/rng.js';
import type { Database } from '../keyspace/database.js';
import type { KeyPart } from '../keyspace/key-part.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { PackableValue } from '../keyspace/value.js';
import type { RegisteredFunction } from '../lua/library-engine.js';
import type { DoubleReply, ErrorReply, Reply } from '../resp/reply.js';
import type { ClientTimes } from './client-times.js';
import type { FeedDefinition } from './feeds/definition.js';
import { type KeySpecification, onlyKeyOf } from './key-specifications.js';
import type { KeySupply, KeyWaitFactory } from './key-wait.js';
import type { MemoryBudget } from './memory-budget.js';
import type { ReplySize } from './reply-sizes.js';
import type { ScriptCache } from './scripting/script-cache.js';
import type { CachedScript, ScriptRights } from './scripting/shebang.js';

/** The arguments of a command, as latin1 strings. */
export type Args = readonly string[];

/** Lets a conditional write run as a read when its condition fails (no-op-writes.ts). */
export interface WriteCondition {
  /** If set, only calls with a matching argument from position `from` on are conditional. */
  readonly option?: { readonly from: number; readonly pattern: RegExp };
  /** True only if the command would change nothing at any time up to `now`. */
  fails(args: Args, db: Database, now: number): boolean;
}

/** Redis' names, in the order in which COMMAND INFO prints them. */
export const COMMAND_FLAGS = [
  'write',
  'readonly',
  'denyoom',
  'admin',
  'pubsub',
  'noscript',
  'blocking',
  'loading',
  'stale',
  'skip_monitor',
  'skip_slowlog',
  'fast',
  'no_auth',
  'no_async_loading',
  'no_multi',
  'no_mandatory_keys',
  'movablekeys',
  'allow_busy',
] as const;

export type CommandFlag = (typeof COMMAND_FLAGS)[number];

export type CommandGroup =
  | 'generic'
  | 'string'
  | 'bitmap'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'hash'
  | 'stream'
  | 'hyperloglog'
  | 'geo'
  | 'connection'
  | 'server'
  | 'scripting'
  | 'transactions'
  | 'cluster'
  | 'pubsub';

/** The commands of these groups change nothing but keys. */
const KEY_GROUPS: ReadonlySet<CommandGroup> = new Set([
  'bitmap',
  'generic',
  'geo',
  'hash',
  'hyperloglog',
  'list',
  'pubsub',
  'set',
  'sorted-set',
  'stream',
  'string',
]);

/** ACL categories, in the order of ACL CAT. */
export const CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
] as const;

export type Category = (typeof CATEGORIES)[number];

/** Executes a command against the keyspace. args[0] is the command name. */
export type Run = (context: CommandContext, args: readonly string[]) => Reply;

/** The arguments of a command that are channels. */
export interface ChannelArguments {
  /** Whether only the first argument is a channel, or all are. */
  readonly which: 'first' | 'all';
  readonly arePatterns: boolean;
}

interface OptionalMetadata {
  /** Where the keys are and what is done to them. */
  readonly keys: readonly KeySpecification[];
  /** The channels that the command publishes or subscribes to; null if there are none. */
  readonly channels: ChannelArguments | null;
  /** ACL categories added to (+) or removed from (-) those derived from the flags and group. */
  readonly categories: readonly `${'+' | '-'}${Category}`[];
  /** Hints of COMMAND INFO for proxies. */
  readonly tips: readonly string[];
  /** Goes through the log although it is not flagged `write`. */
  readonly logged: boolean;
  /** The command changes state that all shards share (machine/sharding/common-state.ts). */
  readonly changesCommon: boolean;
  /** An administrative command, which the audit log records through `Server.onAction`. */
  readonly audited: boolean;
  /** A write that may use the stream of a change feed. */
  readonly allowedOnFeed: boolean;
  /** The write changes nothing if the keys of its first specification are missing. */
  readonly pops: boolean;
  /** True if a call of this `denyoom` command is a consumer's, which a full store admits. */
  readonly consumes: ((context: CommandContext, args: Args) => boolean) | null;
  /** The write deletes the keys in all its arguments. */
  readonly deletesKeys: boolean;
  /** Null unless a blocked client's pop may share the commit of this write. */
  readonly supplies: KeySupply | null;
  /** Null unless the command is a conditional write. */
  readonly condition: WriteCondition | null;
  /** The wait condition of a blocking command; otherwise null. */
  readonly waits: KeyWaitFactory | null;
  /** Null unless the command is a read whose reply has a predictable size. */
  readonly replySize: ReplySize | null;
  /** True if argument `at` may be a secret, also in a mistyped call (monitoring/redaction.ts). */
  readonly hides: (at: number, args: readonly string[]) => boolean;
  /** Finds the arguments that are Unix timestamps; null if the command has none. */
  readonly times: ClientTimes | null;
  /** The feature level that all members need before the command may be used. */
  readonly level: number;
  /** The databases that a call uses. Null means the selected database, if the call has keys. */
  readonly databases: ((args: readonly string[], selected: number) => readonly number[]) | null;
  /** What is different from Redis 7.2, and why, for the manual; empty if nothing is. */
  readonly differs: string;
  /**
   * How the write is propagated to Redis replicas (effects.ts). Null sends the request itself, or
   * the new values if Redis 7.0 lacks the command. A keyless command that sets this is always
   * propagated.
   */
  readonly effects: Effects | null;
}

/** The keys and databases that a command declares. */
export type Footprint = Pick<OptionalMetadata, 'keys' | 'databases'>;

/** A change that a command has made. */
export interface Change {
  readonly context: CommandContext;
  readonly args: readonly string[];
  readonly reply: Reply;
  /** The changed keys in order, possibly with repeats. */
  readonly keys: readonly ChangedKey[];
  /** The command that propagates an implicit deletion. */
  readonly deletion: Deletion;
}

export type Deletion = 'DEL' | 'UNLINK';

export interface ChangedKey {
  readonly db: Database;
  readonly key: string;
}

/** Sends a command to Redis replicas. `db` defaults to the context's database. */
export type Propagate = (args: readonly string[], db?: Database) => void;

/** Propagates a change as commands that depend on neither time nor randomness. */
export type Effects = (change: Change, propagate: Propagate) => void;

/** The highest feature level that this build supports. base/feature-levels.ts lists the gates. */
export const FEATURE_LEVEL = 13;

export interface Command extends OptionalMetadata {
  /** Lower case; `parent|child` for a subcommand. */
  readonly name: string;
  /** Argument count, including the command name. A negative arity -n means at least n. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** Whether `flags` has `write`, `denyoom` and `noscript`, precomputed for the hot path. */
  readonly isWrite: boolean;
  readonly isDenyOom: boolean;
  readonly isNoScript: boolean;
  /** True for EVAL, FCALL and their variants. */
  readonly runsScript: boolean;
  /** False if the command may change replicated state besides keys, which a rollback must restore. */
  readonly changesOnlyKeys: boolean;
  /** Neither O(1) nor flagged `fast`. */
  readonly mayBeSlow: boolean;
  readonly group: CommandGroup;
  /** Index of the key if the command always has exactly one; otherwise 0. */
  readonly onlyKeyAt: number;
  /** Executes the command for scripts, and for clients unless the server handles it itself. */
  readonly run: Run;
  /** The Redis version that introduced the command. */
  readonly since: string;
  readonly complexity: string;
  readonly summary: string;
}

const DEFAULT_METADATA: OptionalMetadata = {
  keys: [],
  channels: null,
  categories: [],
  tips: [],
  logged: false,
  changesCommon: false,
  audited: false,
  allowedOnFeed: false,
  pops: false,
  consumes: null,
  deletesKeys: false,
  supplies: null,
  condition: null,
  waits: null,
  replySize: null,
  hides: () => false,
  times: null,
  level: BASE_LEVEL,
  databases: null,
  differs: '',
  effects: null,
};

export interface CommandFacts extends Partial<OptionalMetadata> {
  readonly docs: readonly [since: string, complexity: string, summary: string];
}

type CommandFactory = (
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  run: Run,
  facts: CommandFacts,
) => Command;

/** Returns a factory for the command definitions of one group, such as `hash`. */
export function rowsOf(group: CommandGroup): CommandFactory {
  return (name, arity, flags, run, { docs: [since, complexity, summary], ...facts }) => {
    const hasMovableKeys = facts.keys?.some(({ place }) => place.type !== 'range') === true;
    return {
      name,
      arity,
      flags: hasMovableKeys ? [...flags, 'movablekeys'] : flags,
      isWrite: flags.includes('write'),
      isDenyOom: flags.includes('denyoom'),
      isNoScript: flags.includes('noscript'),
      runsScript: group === 'scripting' && flags.includes('skip_monitor'),
      changesOnlyKeys: KEY_GROUPS.has(group),
      mayBeSlow: complexity !== 'O(1)' && !flags.includes('fast'),
      group,
      onlyKeyAt: onlyKeyOf(facts.keys ?? []),
      run,
      since,
      complexity,
      summary,
      ...DEFAULT_METADATA,
      ...facts,
    };
  };
}

/**
 * A command's environment. For a write it is derived only from the log, so every member computes
 * the same result. A read gets this node's clock and randomness where noted.
 */
export interface CommandContext {
  readonly keyspace: Keyspace;
  /** The selected database of the connection, script or transaction. */
  db: Database;
  /** Replicated time in ms: the only time that decides whether a key has expired. */
  readonly now: number;
  /** The time in ms for TTL and TIME replies: `now` in a write, the current time in a read. */
  readonly clock: number;
  /** How far client clocks are ahead of log time, in ms. It is 0 in a write. */
  readonly clocksAhead: number;
  /** Seeded from the entry for a write, from this node's entropy for a read. */
  readonly rng: Rng;
  /** True in a script: a reply must then be the same on every member. */
  inScript: boolean;
  /** Memory is exhausted: commands that need it are refused (full-store.ts). False in a read. */
  readonly outOfMemory: boolean;
  readonly memory: MemoryBudget;
  /** The feature level of the cluster: commands above it do not exist for scripts. */
  readonly level: number;
  /** Set only while entries of version 0.6.0 are applied. */
  readonly legacyAccounting?: LegacyAccounting | null;
  readonly publish: Publish;
  /** What scripts see: replicated counts in a write, and this node's current ones in a read. */
  readonly subscribers: SubscriberView;
  /** DEBUG SLEEP in a script: pauses only the node that received the command. */
  readonly stop: (ms: number) => void;
  /** Null without an interpreter. */
  readonly scripting: ScriptHost | null;
  /** Read-only in reads. */
  readonly settings: SettingsHost | null;
  /** Null in reads. */
  readonly users: UsersHost | null;
  /** Absent in contexts that cannot run IMPORT. */
  readonly imports?: ImportHost;
  /** These three are absent in contexts without a state machine. */
  readonly exports?: ExportHost;
  readonly transfers?: TransferHost;
  readonly feeds?: FeedHost;
  /** Set if popped elements may have to return. Call it before an emptied key is deleted. */
  readonly onPop?: PopObserver | null;
  /** The calling user's permissions; null if the user is unrestricted. */
  readonly permissions: Permissions | null;
}

/** Counts what a command reads, and throws -OOM if that does not fit (machine/replay/). */
export interface LegacyAccounting {
  admitBytes(context: CommandContext, bytes: number): void;
  /** Counts all elements, unless `count` is given. */
  admitElements(context: CommandContext, value: PackableValue | undefined, count?: number): void;
}

/** Where an element was popped: at an end of a list, from a set, or from a sorted set. */
export type PopPlace = 'left' | 'right' | 'set' | 'zset';

/** An element. For a sorted set, each member is followed by its score. */
export type PoppedItem = string | DoubleReply;

/** Where LMOVE has put its element. */
export interface MoveTarget {
  readonly key: string;
  readonly end: 'left' | 'right';
}

export type PopObserver = (
  key: string,
  place: PopPlace,
  items: readonly PoppedItem[],
  movedTo?: MoveTarget,
) => void;

/**
 * Sends a message to this node's subscribers; returns how many there are on all members. A script
 * gets the replicated count.
 */
export type Publish = (channel: string, message: string, toShard: boolean) => number;

export type SubscriberKind = 'channels' | 'patterns' | 'shardChannels';

/** The subscriptions at all members. */
export interface SubscriberView {
  countOf(kind: SubscriberKind, name: string): number;
  namesOf(kind: SubscriberKind): ReadonlySet<string>;
}

/** The settings that all members share. */
export interface SettingsHost {
  /** Runs CONFIG SET. `pairs` alternates names and values. */
  set(pairs: readonly string[]): Reply;
  /** A value as CONFIG GET shows it. */
  text(name: string): string;
  /** True if a key rule of the kind `queue` or `queue-key` matches the key. */
  isQueueKey(key: string): boolean;
}

/** The users that all members share. */
export interface UsersHost {
  /** ACL SETUSER. `now`: replicated time. */
  set(name: string, rules: readonly string[], now: number): Reply;
  /** ACL DELUSER. `now`: replicated time. */
  delete(names: readonly string[], now: number): Reply;
}

/** The progress of an import from another server. */
export interface ImportStatus {
  /** Chosen by the importer. An import with a new id replaces the current one. */
  readonly id: string;
  /** The address of the other server. */
  readonly source: string;
  /** The replication id of the source, or `copy`. */
  readonly stream: string;
  /** The source's replication offset that has been applied. */
  readonly offset: number;
  /** The database selected in the replication stream at that offset. */
  readonly db: number;
  readonly databases: readonly number[];
  /** Set if a part is imported, into one database. It is empty if the part is all of its keys. */
  readonly prefixes?: readonly string[];
  /** Why the import has failed; empty if it has not. */
  readonly fault: string;
}

/** A command from the import source, with its database. */
export interface ImportedCommand {
  readonly db: number;
  readonly args: readonly string[];
}

/** The import that is under way (machine/import.ts). */
export interface ImportHost {
  readonly status: ImportStatus | null;
  begin(id: string, source: string, needed: readonly number[]): Reply;
  beginPart(id: string, source: string, db: Database, prefixes: readonly string[]): Reply;
  purge(id: string, cursor: number): Reply;
  apply(
    id: string,
    from: number,
    to: Pick<ImportStatus, 'offset' | 'db'>,
    commands: readonly ImportedCommand[],
  ): Reply;
  follow(id: string, stream: string, offset: number): Reply;
  end(id: string, offset: number): Reply;
  cancel(): Reply;
}

/** A part that is read-only because of an export. */
export interface ExportedPart extends KeyPart {
  /** Chosen by the exporter. A new export of the same part replaces it. */
  readonly id: string;
  /** Names the other server and its database. */
  readonly target: string;
  readonly state: 'copying' | 'copied' | 'deleting';
}

/** The exports of this shard (machine/export.ts). */
export interface ExportHost {
  readonly parts: readonly ExportedPart[];
  refusalOf(part: KeyPart): ErrorReply | null;
  begin(id: string, target: string, part: KeyPart): Reply;
  finish(id: string, now: number): Reply;
  purge(id: string, cursor: number): Reply;
  end(id: string): Reply;
}

export interface FinishedTransfer extends KeyPart {
  readonly kind: 'import' | 'export';
  /** Names the other server and its database. */
  readonly peer: string;
  /** Unix ms. */
  readonly at: number;
}

/** The finished imports and exports, oldest first (machine/transfer-history.ts). */
export interface TransferHost {
  readonly records: readonly FinishedTransfer[];
  add(record: FinishedTransfer): void;
  forget(isObsolete: (record: FinishedTransfer) => boolean): void;
  /** Returns a function that restores the present records. */
  save(): () => void;
}

/** The change feeds (machine/feeds/feeds.ts). The `before` methods may throw an ErrorReply. */
export interface FeedHost {
  readonly definitions: readonly FeedDefinition[];
  create(definition: FeedDefinition): Reply;
  delete(db: number, stream: string): Reply;
  beforeOverwrite(database: Database, key: string): void;
  beforeFlush(databases: readonly Database[]): void;
  beforeSwap(a: Database, b: Database): void;
}

/** Why a user may not run a command. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel' | 'database';
  /** The argument that is denied; 0 is the command itself. */
  readonly at: number;
}

export type DeniedCall = [
  user: Permissions,
  command: Command,
  args: readonly string[],
  denial: Denial,
];

/** The permissions of a restricted user. */
export interface Permissions {
  readonly userName: string;
  /** `db`: the selected database. */
  denial(command: Command, args: readonly string[], db?: number): Denial | null;
  /** Whether the user may run the command at all, whatever the keys. */
  allowsCommand(command: Command): boolean;
  allowsChannel(name: string, isPattern: boolean): boolean;
  /** Whether the user may run `args` and read any key with it, or any key with `prefix`. */
  readsAllKeys(args: readonly string[], db: number, prefix?: string): boolean;
  /** Whether one selector lets the user write every key with this prefix, with some command. */
  writesPrefix(prefix: string, db: number): boolean;
  /** The same for one key. With `asReserved`, the answer is the one for a reserved key. */
  writesKey(key: string, db: number, asReserved: boolean): boolean;
  /** Whether a key is reserved, and so hidden from indirect lookups such as SORT GET. */
  hides(key: string): boolean;
}

/** Commands by name (catalogue.ts). */
export interface CommandLookup {
  readonly rows: readonly Command[];
  /** The commands that are not subcommands. */
  readonly firstWords: readonly Command[];
  inCategory(category: Category): readonly Command[];
  childrenOf(command: Command): readonly Command[];
  get(name: string): Command | undefined;
  find(args: readonly string[]): Command | null;
  /** Returns the commands that exist at a feature level. */
  upTo(level: number): CommandLookup;
}

/** The script cache and the interpreter, as EVAL and SCRIPT use them. */
export interface ScriptHost {
  /** All commands visible to scripts, including those that they may not call. */
  readonly commands: CommandLookup;
  readonly functions: FunctionHost;
  readonly cache: ScriptCache;
  prepare(body: string): CachedScript;
  flush(): void;
  /** Also caches the script, if the call is in the log. */
  run(
    context: CommandContext,
    script: CachedScript,
    keys: readonly string[],
    args: readonly string[],
    readOnly: boolean,
  ): Reply;
}

export interface FunctionLibrary {
  readonly name: string;
  readonly code: string;
  readonly functions: readonly RegisteredFunction[];
}

/** The function libraries, as FUNCTION and FCALL use them. A failed change has no effect. */
export interface FunctionHost {
  readonly libraries: readonly FunctionLibrary[];
  readonly libraryCount: number;
  readonly functionCount: number;
  /** Null if there is no such function. */
  rightsOf(functionName: string): ScriptRights | null;
  /** Returns the name of the library. */
  add(code: string, replace: boolean): string;
  restore(codes: readonly string[], policy: RestorePolicy): void;
  delete(name: string): boolean;
  flush(): void;
  run(
    context: CommandContext,
    functionName: string,
    keys: readonly string[],
    args: readonly string[],
    readOnly: boolean,
  ): Reply;
}

/** What FUNCTION RESTORE does with the libraries that exist. */
export type RestorePolicy = 'flush' | 'append' | 'replace';
