// What a command is: one row with everything that is known about it but its syntax (syntaxes.ts).
// COMMAND, ACL, dispatch, the machine, scripts and the slow log read the rows; no other table is
// keyed by names of commands. A family file has the rows of its commands and the functions that run
// them.

import { BASE_LEVEL } from '../../base/feature-levels.js';
import type { Rng } from '../../base/rng.js';
import type { Database } from '../keyspace/database.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { RegisteredFunction } from '../lua/library-engine.js';
import type { Reply } from '../resp/reply.js';
import type { ClientTimes } from './client-times.js';
import { type KeySpecification, onlyKeyOf } from './key-specifications.js';
import type { Waits } from './key-wait.js';
import type { MemoryBudget } from './memory-budget.js';
import type { CachedScript, ScriptRights } from './scripting/shebang.js';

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

/**
 * Works on the keyspace only: parses its arguments, checks, changes, replies. args[0] is the name.
 */
export type Run = (context: CommandContext, args: readonly string[]) => Reply;

/** The arguments of a command that are channels. */
export interface ChannelArguments {
  /** All arguments from the first one on, or only that one. */
  readonly which: 'first' | 'all';
  readonly arePatterns: boolean;
}

/** Facts for which most commands have the default. */
interface OptionalFacts {
  /** Where the keys are and what is done to them. */
  readonly keys: readonly KeySpecification[];
  /** Channels that it publishes to or subscribes to; null if there are none. */
  readonly channels: ChannelArguments | null;
  /** Categories besides (+) and instead of (-) those that follow from flags and group. */
  readonly categories: readonly `${'+' | '-'}${Category}`[];
  /** Hints of COMMAND INFO for proxies. */
  readonly tips: readonly string[];
  /** Goes through the log although it is not flagged `write`. */
  readonly logged: boolean;
  /**
   * It changes the state that all shards have in common
   * (machine/sharding/common-state.ts).
   */
  readonly changesCommon: boolean;
  /** An administrative command, which the audit log records through `Server.onAction`. */
  readonly audited: boolean;
  /** What it waits for when it finds nothing; null if it never waits. */
  readonly waits: Waits | null;
  /**
   * Whether argument `at` is a secret, which SLOWLOG and MONITOR do not show; `isSecret` tells it
   * of a parameter of CONFIG SET.
   */
  readonly hides: (
    at: number,
    args: readonly string[],
    isSecret: (name: string) => boolean,
  ) => boolean;
  /** Its arguments that are Unix times; null if it has none. */
  readonly times: ClientTimes | null;
  /** The feature level that all members need before the command may be used. */
  readonly level: number;
  /**
   * The databases that it uses while `selected` is the selected one; null: that one if it has keys.
   */
  readonly databases: ((args: readonly string[], selected: number) => readonly number[]) | null;
  /** What is different from Redis 7.2, and why, for the manual; empty if nothing is. */
  readonly differs: string;
  /**
   * What other servers are told to do the same to the same data (effects.ts). Null: the command
   * itself, or the new values if Redis 7.0 does not have it. A command without keys that gives it
   * is told even if no key has changed.
   */
  readonly effects: Effects | null;
}

/** A change that a command has made. */
export interface Change {
  readonly context: CommandContext;
  readonly args: readonly string[];
  readonly reply: Reply;
  /** What has changed, in order; a key may come several times. */
  readonly keys: readonly ChangedKey[];
  /** The command that deletes a key which no client has asked to delete. */
  readonly deletion: Deletion;
}

export type Deletion = 'DEL' | 'UNLINK';

export interface ChangedKey {
  readonly db: Database;
  readonly key: string;
}

/** Passes on a command; `db` is that of the context if it is not given. */
export type Tell = (args: readonly string[], db?: Database) => void;

/** Tells commands whose result depends on the data alone, not on time or chance. */
export type Effects = (change: Change, tell: Tell) => void;

/** The highest feature level that this build supports. base/feature-levels.ts lists the gates. */
export const FEATURE_LEVEL = 5;

export interface Command extends OptionalFacts {
  /** Lower case; `parent|child` for a subcommand. */
  readonly name: string;
  /** Number of arguments with the name (and the parent's); negative: at least that many. */
  readonly arity: number;
  readonly flags: readonly CommandFlag[];
  /** Whether `flags` has `write`, `denyoom` and `noscript`, precomputed for the hot path. */
  readonly isWrite: boolean;
  readonly isDenyOom: boolean;
  readonly isNoScript: boolean;
  readonly group: CommandGroup;
  /** The argument that is its only key; 0 if it has none, or may have several. */
  readonly onlyKeyAt: number;
  /** What the machine runs: for clients, unless the server answers them itself, and for scripts. */
  readonly run: Run;
  /** The Redis version that introduced the command. */
  readonly since: string;
  readonly complexity: string;
  readonly summary: string;
}

const DEFAULTS: OptionalFacts = {
  keys: [],
  channels: null,
  categories: [],
  tips: [],
  logged: false,
  changesCommon: false,
  audited: false,
  waits: null,
  hides: () => false,
  times: null,
  level: BASE_LEVEL,
  databases: null,
  differs: '',
  effects: null,
};

export interface CommandFacts extends Partial<OptionalFacts> {
  readonly docs: readonly [since: string, complexity: string, summary: string];
}

type MakeRow = (
  name: string,
  arity: number,
  flags: readonly CommandFlag[],
  run: Run,
  facts: CommandFacts,
) => Command;

/** Returns the function that makes the rows of one group. */
export function rowsOf(group: CommandGroup): MakeRow {
  return (name, arity, flags, run, { docs: [since, complexity, summary], ...facts }) => {
    const hasMovableKeys = facts.keys?.some(({ place }) => place.type !== 'range') === true;
    return {
      name,
      arity,
      flags: hasMovableKeys ? [...flags, 'movablekeys'] : flags,
      isWrite: flags.includes('write'),
      isDenyOom: flags.includes('denyoom'),
      isNoScript: flags.includes('noscript'),
      group,
      onlyKeyAt: onlyKeyOf(facts.keys ?? []),
      run,
      since,
      complexity,
      summary,
      ...DEFAULTS,
      ...facts,
    };
  };
}

/**
 * What a command may see. For a write all of it is a function of the log, so that each member
 * computes the same result; a read gets this node's clock and random numbers where a field says so.
 */
export interface CommandContext {
  readonly keyspace: Keyspace;
  /** The selected database of the connection, script or transaction. */
  db: Database;
  /** Replicated time in ms: the only time that decides whether a key has expired. */
  readonly now: number;
  /** Time in ms to show in replies (TTL, TIME): `now` in a write, in a read that of this moment. */
  readonly clock: number;
  /** Ms by which the clocks of clients are ahead of it, to show Unix times in a read; else 0. */
  readonly clocksAhead: number;
  /** Seeded from the entry for a write, from this node's entropy for a read. */
  readonly rng: Rng;
  /** True in a script: what has no defined order (KEYS, SCAN, RANDOMKEY) must then be sorted. */
  inScript: boolean;
  /** Memory is exhausted: commands flagged `denyoom` are refused. False in a read. */
  readonly outOfMemory: boolean;
  readonly memory: MemoryBudget;
  /** The feature level of the cluster: commands above it do not exist for scripts. */
  readonly level: number;
  readonly publish: Publish;
  /** DEBUG SLEEP in a script: stops the node whose client sent it, without effect on the data. */
  readonly stop: (ms: number) => void;
  /** Null without an interpreter. */
  readonly scripting: ScriptHost | null;
  /** Null where no CONFIG SET is run: in reads. */
  readonly settings: SettingsHost | null;
  /** Null where no ACL SETUSER is run: in reads. */
  readonly users: UsersHost | null;
  /** Missing where no IMPORT is run. */
  readonly imports?: ImportHost;
  /** Of the user for whom the command runs; null for one who may do everything. */
  readonly permissions: Permissions | null;
}

/** Sends a message to this node's subscribers; returns how many there are on all members. */
export type Publish = (channel: string, message: string, toShard: boolean) => number;

/** The settings that all members share. */
export interface SettingsHost {
  /** CONFIG SET; `pairs` alternates name and text. */
  set(pairs: readonly string[]): Reply;
}

/** The users that all members share. */
export interface UsersHost {
  /** ACL SETUSER. `now`: replicated time. */
  set(name: string, rules: readonly string[], now: number): Reply;
  /** ACL DELUSER. `now`: replicated time. */
  delete(names: readonly string[], now: number): Reply;
}

/** How far the data of another server is taken over. */
export interface ImportStatus {
  /** Chosen by who sends the data; another one takes its place. */
  readonly id: string;
  /** The address of the other server. */
  readonly source: string;
  /** The replication id of the source, or `copy`. */
  readonly stream: string;
  /** The databases have everything up to this place in the stream. */
  readonly offset: number;
  /** The database that is selected there. */
  readonly db: number;
  readonly databases: readonly number[];
  /** Why it cannot go on; empty if it can. */
  readonly fault: string;
}

/** A command of the other server, in its database. */
export interface ForeignCommand {
  readonly db: number;
  readonly args: readonly string[];
}

/** The import that is under way (machine/import.ts). */
export interface ImportHost {
  readonly status: ImportStatus | null;
  begin(id: string, source: string, needed: readonly number[]): Reply;
  apply(
    id: string,
    from: number,
    to: Pick<ImportStatus, 'offset' | 'db'>,
    commands: readonly ForeignCommand[],
  ): Reply;
  follow(id: string, stream: string, offset: number): Reply;
  end(id: string, offset: number): Reply;
  cancel(): Reply;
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

/** What a user may do who may not do everything. */
export interface Permissions {
  readonly userName: string;
  /** `db`: the selected database. */
  denial(command: Command, args: readonly string[], db?: number): Denial | null;
  /** Whether the user may run the command at all, whatever the keys. */
  allowsCommand(command: Command): boolean;
  allowsChannel(name: string, isPattern: boolean): boolean;
  /** Whether the user may run `args` and read any key with it. */
  readsAllKeys(args: readonly string[], db: number): boolean;
  /** Whether a key does not exist for a command that finds it by other data (reserved-keys.ts). */
  hides(key: string): boolean;
}

/** Commands by name (catalogue.ts). */
export interface CommandLookup {
  readonly rows: readonly Command[];
  /** The commands that are not subcommands. */
  readonly firstWords: readonly Command[];
  childrenOf(command: Command): readonly Command[];
  get(name: string): Command | undefined;
  find(args: readonly string[]): Command | null;
  /** Those that exist at a feature level. */
  upTo(level: number): CommandLookup;
}

/** The script cache and the interpreter, as EVAL and SCRIPT use them. */
export interface ScriptHost {
  /** Those that scripts know, whether they may call them or not. */
  readonly commands: CommandLookup;
  readonly functions: FunctionHost;
  find(sha: string): CachedScript | undefined;
  has(sha: string): boolean;
  prepare(body: string): CachedScript;
  keep(script: CachedScript): void;
  flush(): void;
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

/** The libraries of functions, as FUNCTION and FCALL use them. What fails changes nothing. */
export interface FunctionHost {
  readonly libraries: readonly FunctionLibrary[];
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
