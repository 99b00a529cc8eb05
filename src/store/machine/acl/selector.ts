// An ACL selector: the allowed commands, keys and channels. A user has a root selector and any
// number of others in parentheses. A single selector must allow the whole command.

import { ACL_LOOKUP_LEVEL, EXTENDED_ACL_RULES_LEVEL } from '../../../base/feature-levels.js';
import type { KeyPredicate } from '../../../base/protocol/queue-rules.js';
import { globMatches } from '../../../base/text/glob.js';
import { absentCommands, wasAbsent } from '../../commands/absent-commands.js';
import type { Catalogue } from '../../commands/catalogue.js';
import { type KeyUse, keysOf } from '../../commands/key-specifications.js';
import {
  type Args,
  CATEGORIES,
  type Command,
  type Denial,
  type Footprint,
} from '../../commands/spec.js';
import { footprintAt } from '../replay/footprints.js';

const READ = 1;
const WRITE = 2;
const KEY_PREFIXES = ['', '%R~', '%W~', '~'] as const;

const COMMAND_DENIED: Denial = { reason: 'command', at: 0 };

export const SYNTAX_ERROR = 'Syntax error';
const UNKNOWN_COMMAND = 'Unknown command or category name in ACL';
const NESTED_ARGUMENT = 'Allowing first-arg of a subcommand is not supported';

const PATTERN_AFTER_ALLKEYS =
  "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have " +
  "any effect. Try 'resetkeys' to start with an empty list of patterns";
const PATTERN_AFTER_ALLCHANNELS =
  "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not " +
  "have any effect. Try 'resetchannels' to start with an empty list of channels";

/** Matches NUL and the characters of C's isspace(). */
export const HAS_SPACE = /[ \t\n\v\f\r\0]/;

/** Longer names never match a pattern with an inner `*`: the search would take seconds. */
const SEARCHED_LENGTH_MAX = 16 * 1024;

function matches(pattern: string, name: string): boolean {
  const star = pattern.indexOf('*');
  const searches = star >= 0 && star < pattern.length - 1;
  return !(searches && name.length > SEARCHED_LENGTH_MAX) && globMatches(pattern, name);
}

/** False if the final `*` may be escaped or inside a character class. */
function endsInWildcard(pattern: string): boolean {
  return pattern.endsWith('*') && !pattern.endsWith('\\*') && !pattern.includes('[');
}

/** The rights that a key access requires. An existence check needs only a matching pattern. */
function rightsFor(use: KeyUse): number {
  const writes = use.includes('insert') || use.includes('update') || use.includes('delete');
  return (use.includes('access') ? READ : 0) | (writes ? WRITE : 0);
}

/** The parts of a key check that depend on the feature level. */
export interface KeyRules {
  readonly level: number;
  readonly isReserved: KeyPredicate;
}

export interface SelectorDump {
  /** Whether commands without a rule are allowed, including those of later versions. */
  readonly allCommands: boolean;
  /** Rules such as `+get` and `-@write`, in the order in which they apply. */
  readonly commands: readonly string[];
  /** Patterns with their rights; null: all keys. */
  readonly keys: readonly (readonly [pattern: string, rights: number])[] | null;
  /** Null: all channels. */
  readonly channels: readonly string[] | null;
  /** The allowed databases; absent if all are allowed. */
  readonly databases?: readonly number[];
}

export class Selector {
  readonly #catalogue: Catalogue;
  #allCommands = false;
  /** The sign of each rule, by command or category. */
  readonly #commandRules = new Map<string, '+' | '-'>();
  /** The commands for which the opposite of `#allCommands` holds. */
  readonly #commandExceptions = new Set<Command>();
  /** Commands that are allowed only with one of these first arguments, in lower case. */
  readonly #firstArguments = new Map<Command, Set<string>>();
  #keyPatterns: Map<string, number> | null = new Map();
  #channelPatterns: Set<string> | null = new Set();
  /** Null allows all databases. */
  #databases: readonly number[] | null = null;

  constructor(catalogue: Catalogue, dump?: SelectorDump) {
    this.#catalogue = catalogue;
    if (dump === undefined) return;
    this.#allCommands = dump.allCommands;
    for (const rule of dump.commands) this.#applyCommandRule(rule);
    this.#keyPatterns = dump.keys === null ? null : new Map(dump.keys);
    this.#channelPatterns = dump.channels === null ? null : new Set(dump.channels);
    this.#databases = dump.databases ?? null;
  }

  dump(): SelectorDump {
    return {
      allCommands: this.#allCommands,
      commands: [...this.#commandRules].map(([subject, sign]) => sign + subject),
      keys: this.#keyPatterns === null ? null : [...this.#keyPatterns],
      channels: this.#channelPatterns === null ? null : [...this.#channelPatterns],
      ...(this.#databases === null ? {} : { databases: this.#databases }),
    };
  }

  // Permission checks.

  get allowsAll(): boolean {
    const allowsCommands = this.#allCommands && this.#commandExceptions.size === 0;
    return (
      allowsCommands &&
      this.#keyPatterns === null &&
      this.#channelPatterns === null &&
      this.#databases === null
    );
  }

  /** A user who may run ACL SETUSER can grant themselves any permission. */
  get #canManageUsers(): boolean {
    const command = this.#catalogue.get('acl|setuser');
    return command !== undefined && this.#allows(command, []);
  }

  denial(command: Command, args: Args, { isReserved, level }: KeyRules, db: number): Denial | null {
    if (!this.#allows(command, args)) return COMMAND_DENIED;
    const footprint = footprintAt(command, level);
    if (this.#databases !== null && !databasesOf(footprint, args, db).every(this.allowsDatabase)) {
      return { reason: 'database', at: 0 };
    }
    const guards = args.some(isReserved) && !this.#canManageUsers;
    if ((this.#keyPatterns !== null || guards) && command.keys.length > 0) {
      for (const { at, use } of keysOf(footprint.keys, args)) {
        const mustBeNamed = guards && isReserved(args[at]!);
        if (!this.#allowsKey(args[at]!, rightsFor(use), mustBeNamed)) return { reason: 'key', at };
      }
    }
    return command.channels === null ? null : this.#channelDenial(command, args);
  }

  readonly allowsDatabase = (db: number): boolean => this.#databases?.includes(db) ?? true;

  /** True if one pattern grants read access to every key that starts with `prefix`. */
  readsPrefix(prefix: string): boolean {
    return this.#allowsPrefix(prefix, READ);
  }

  /** True if the selector allows the database, and at least one command that writes a key. */
  writesIn(db: number): boolean {
    const writesKeys = (command: Command): boolean =>
      command.keys.length > 0 && this.allowsCommand(command);
    return this.allowsDatabase(db) && this.#catalogue.inCategory('write').some(writesKeys);
  }

  writesPrefix(prefix: string): boolean {
    return this.#allowsPrefix(prefix, WRITE);
  }

  writesKey(key: string, asReserved: boolean): boolean {
    return this.#allowsKey(key, WRITE, asReserved && !this.#canManageUsers);
  }

  #allowsPrefix(prefix: string, right: number): boolean {
    if (this.#keyPatterns === null || ((this.#keyPatterns.get('*') ?? 0) & right) !== 0)
      return true;
    return [...this.#keyPatterns].some(
      ([pattern, rights]) =>
        (rights & right) !== 0 && endsInWildcard(pattern) && matches(pattern, prefix),
    );
  }

  allowsCommand(command: Command): boolean {
    return this.#allows(command, []);
  }

  #allows(command: Command, args: Args): boolean {
    if (this.#commandExceptions.has(command) !== this.#allCommands) return true;
    if (command.flags.includes('no_auth')) return true;
    return this.#firstArguments.get(command)?.has((args[1] ?? '').toLowerCase()) === true;
  }

  /** With `mustBeNamed`, catch-all patterns such as `*` are ignored. */
  #allowsKey(key: string, rights: number, mustBeNamed: boolean): boolean {
    if (this.#keyPatterns === null) return !mustBeNamed;
    for (const [pattern, given] of this.#keyPatterns) {
      if (mustBeNamed && /^\*+$/.test(pattern)) continue;
      if ((given & rights) === rights && matches(pattern, key)) return true;
    }
    return false;
  }

  #channelDenial({ channels }: Command, args: Args): Denial | null {
    if (this.#channelPatterns === null) return null;
    const last = channels!.which === 'first' ? 1 : args.length - 1;
    for (let at = 1; at <= last; at++) {
      if (!this.allowsChannel(args[at]!, channels!.arePatterns)) return { reason: 'channel', at };
    }
    return null;
  }

  /** A PSUBSCRIBE pattern must equal one of the allowed patterns exactly. */
  allowsChannel(name: string, isPattern: boolean): boolean {
    if (this.#channelPatterns === null || (isPattern && this.#channelPatterns.has(name)))
      return true;
    return !isPattern && [...this.#channelPatterns].some((pattern) => matches(pattern, name));
  }

  // Rules.

  /** Applies an ACL SETUSER rule at a feature level. Returns an error message, or null. */
  apply(rule: string, level: number): string | null {
    switch (rule.toLowerCase()) {
      case '+@all':
      case 'allcommands':
      case '-@all':
      case 'nocommands':
        this.#setAllCommands(/^[+a]/i.test(rule));
        return null;
      case '~*':
      case 'allkeys':
        this.#keyPatterns = null;
        return null;
      case 'resetkeys':
        this.#keyPatterns = new Map();
        return null;
      case '&*':
      case 'allchannels':
        this.#channelPatterns = null;
        return null;
      case 'resetchannels':
        this.#channelPatterns = new Set();
        return null;
    }
    if (level >= EXTENDED_ACL_RULES_LEVEL) {
      const databases = parseDatabaseRule(rule);
      if (databases !== undefined) {
        this.#databases = databases;
        return null;
      }
    }
    if (/^[~%]/.test(rule)) return this.#addKeyPattern(rule);
    if (rule.startsWith('&')) return this.#addChannelPattern(rule.slice(1));
    return /^[+-]/.test(rule) ? this.#applyCommandRule(rule, level) : SYNTAX_ERROR;
  }

  #addKeyPattern(rule: string): string | null {
    if (this.#keyPatterns === null) return PATTERN_AFTER_ALLKEYS;
    const [prefix, letters] = /^(?:~|%(r|w|rw|wr)(?:~|$))/i.exec(rule) ?? [];
    if (prefix === undefined) return SYNTAX_ERROR;
    const pattern = rule.slice(prefix.length);
    if (HAS_SPACE.test(pattern)) return SYNTAX_ERROR;
    const given = (letters ?? 'rw').toLowerCase();
    const rights = (given.includes('r') ? READ : 0) | (given.includes('w') ? WRITE : 0);
    this.#keyPatterns.set(pattern, (this.#keyPatterns.get(pattern) ?? 0) | rights);
    return null;
  }

  #addChannelPattern(pattern: string): string | null {
    if (this.#channelPatterns === null) return PATTERN_AFTER_ALLCHANNELS;
    if (HAS_SPACE.test(pattern)) return SYNTAX_ERROR;
    this.#channelPatterns.add(pattern);
    return null;
  }

  #setAllCommands(allowed: boolean): void {
    this.#allCommands = allowed;
    this.#commandRules.clear();
    this.#commandExceptions.clear();
    this.#firstArguments.clear();
  }

  /** A rule with a sign, for a command, a subcommand, a category or a first argument. */
  #applyCommandRule(rule: string, level = Number.POSITIVE_INFINITY): string | null {
    const sign = rule.startsWith('+') ? '+' : '-';
    const subject = rule.slice(1).toLowerCase();
    if (subject.startsWith('@')) {
      const category = CATEGORIES.find((each) => each === subject.slice(1));
      if (category === undefined) return UNKNOWN_COMMAND;
      for (const command of this.#catalogue.inCategory(category)) this.#setAllowed(command, sign);
    } else {
      const command = this.#catalogue.get(subject);
      if (
        command === undefined &&
        level >= EXTENDED_ACL_RULES_LEVEL &&
        absentCommands.has(subject)
      ) {
        this.#recordRule(subject, sign);
        return null;
      }
      if (command === undefined)
        return sign === '+' ? this.#addFirstArgument(subject, level) : UNKNOWN_COMMAND;
      const namedFrom = wasAbsent(subject) ? EXTENDED_ACL_RULES_LEVEL : command.level;
      if (namedFrom > level) return UNKNOWN_COMMAND;
      this.#setAllowed(command, sign);
    }
    this.#recordRule(subject, sign);
    return null;
  }

  /** `+select|0`: the command is allowed with this first argument. */
  #addFirstArgument(subject: string, level: number): string | null {
    const at = subject.lastIndexOf('|');
    const command = at < 0 ? undefined : this.#catalogue.get(subject.slice(0, at));
    if (command === undefined || command.level > Math.max(level, ACL_LOOKUP_LEVEL))
      return UNKNOWN_COMMAND;
    if (command.name.includes('|')) return NESTED_ARGUMENT;
    const argument = subject.slice(at + 1);
    if (argument === '' || HAS_SPACE.test(argument)) return SYNTAX_ERROR;
    if (this.#catalogue.childrenOf(command).length > 0) return UNKNOWN_COMMAND;
    const known = this.#firstArguments.get(command);
    if (known === undefined) this.#firstArguments.set(command, new Set([argument]));
    else known.add(argument);
    this.#recordRule(subject, '+');
    return null;
  }

  #setAllowed(command: Command, sign: '+' | '-'): void {
    this.#firstArguments.delete(command);
    for (const each of [command, ...this.#catalogue.childrenOf(command)]) {
      if ((sign === '+') === this.#allCommands) this.#commandExceptions.delete(each);
      else this.#commandExceptions.add(each);
    }
  }

  /** Appends a rule and drops the rules that it overrides. */
  #recordRule(subject: string, sign: '+' | '-'): void {
    this.#commandRules.delete(subject);
    if (!/[@|]/.test(subject)) {
      for (const other of this.#commandRules.keys()) {
        if (other.startsWith(`${subject}|`)) this.#commandRules.delete(other);
      }
    }
    this.#commandRules.set(subject, sign);
  }

  // Formatting for ACL LIST and ACL GETUSER.

  get commandsText(): string {
    const rules = [...this.#commandRules].map(([subject, sign]) => sign + subject);
    return [this.#allCommands ? '+@all' : '-@all', ...rules].join(' ');
  }

  get keysText(): string {
    if (this.#keyPatterns === null) return '~*';
    return [...this.#keyPatterns]
      .map(([pattern, rights]) => KEY_PREFIXES[rights] + pattern)
      .join(' ');
  }

  get channelsText(): string {
    if (this.#channelPatterns === null) return '&*';
    return [...this.#channelPatterns].map((pattern) => `&${pattern}`).join(' ');
  }

  /** Empty for all databases, as in Redis, which has no such rules. */
  get databasesText(): string {
    if (this.#databases === null) return '';
    return this.#databases.length === 0 ? 'resetdbs' : `db=${this.#databases.join()}`;
  }

  toString(): string {
    const channels = this.#channelPatterns === null ? [] : ['resetchannels'];
    const rights = [this.keysText, ...channels, this.channelsText, this.databasesText];
    return [...rights, this.commandsText].filter((text) => text !== '').join(' ');
  }
}

function databasesOf({ keys, databases }: Footprint, args: Args, db: number): readonly number[] {
  if (databases !== null) return databases(args, db);
  return keys.length > 0 ? [db] : [];
}

/** Parses `alldbs` (null), `resetdbs` or `db=0,1`. Returns undefined for any other rule. */
function parseDatabaseRule(rule: string): readonly number[] | null | undefined {
  const word = rule.toLowerCase();
  if (word === 'alldbs') return null;
  if (word === 'resetdbs') return [];
  if (!/^db=\d{1,5}(?:,\d{1,5})*$/.test(word)) return undefined;
  return [...new Set(word.slice(3).split(',').map(Number))];
}
