// The command table, used by dispatch, the state machine, scripts, COMMAND and ACL. This file also
// checks arity and derives ACL categories.

import { assert } from '../../base/assert.js';
import { BASE_LEVEL, FEEDS_LEVEL } from '../../base/feature-levels.js';
import { NOT_FROM_SCRIPTS } from './errors.js';
import {
  CATEGORIES,
  type Category,
  type Command,
  type CommandGroup,
  type CommandLookup,
  rowsOf,
} from './spec.js';

/** `find` caches names in the client's letter case. Clients use one or two forms per command. */
const LOOKUP_CACHE_SIZE_MAX = 4096;

export class Catalogue implements CommandLookup {
  /** By lower-case name; subcommands come right after their parent. */
  readonly #commandsByName = new Map<string, Command>();
  readonly #subcommands = new Map<Command, readonly Command[]>();
  readonly #commandsByCategory = new Map<Category, readonly Command[]>();
  readonly #cataloguesByLevel = new Map<number, Catalogue>();
  readonly #lookupCache = new Map<string, Command>();
  /** Caches the last lookup, because pipelines often repeat one command. */
  #lastName = '';
  #lastCommand: Command | null = null;

  constructor(rows: Iterable<Command>) {
    const families = new Map<string, Command[]>();
    for (const row of rows) {
      const word = row.name.split('|', 1)[0]!;
      const family = families.get(word);
      if (family === undefined) families.set(word, [row]);
      else family.push(row);
    }
    for (const [word, family] of families) {
      const parent = family.find(({ name }) => name === word) ?? containerCommand(word, family);
      const children = family.filter((row) => row !== parent);
      this.#subcommands.set(parent, children);
      for (const row of [parent, ...children]) {
        assert(!this.#commandsByName.has(row.name), `command ${row.name} has one row`);
        this.#commandsByName.set(row.name, row);
      }
    }
  }

  /** Every command and subcommand. */
  get rows(): readonly Command[] {
    return [...this.#commandsByName.values()];
  }

  /** The commands that are not subcommands. */
  get firstWords(): readonly Command[] {
    return [...this.#subcommands.keys()];
  }

  upTo(level: number): CommandLookup {
    return this.#cataloguesByLevel.getOrInsertComputed(
      level,
      () => new Catalogue(this.rows.filter((row) => row.level <= level)),
    );
  }

  childrenOf(command: Command): readonly Command[] {
    return this.#subcommands.get(command) ?? [];
  }

  /** The commands and subcommands of an ACL category. */
  inCategory(category: Category): readonly Command[] {
    return this.#commandsByCategory.getOrInsertComputed(category, () =>
      this.rows.filter((row) => categoriesOf(row).includes(category)),
    );
  }

  /** Case-insensitive lookup. Subcommands are named `parent|child`. */
  get(name: string): Command | undefined {
    return this.#commandsByName.get(name.toLowerCase());
  }

  /** The command that a request names. A parent takes its subcommand from args[1]. */
  find(args: readonly string[]): Command | null {
    const word = args[0]!;
    if (word === this.#lastName) return this.#lastCommand;
    const known = this.#lookupCache.get(word);
    if (known !== undefined) {
      this.#lastName = word;
      this.#lastCommand = known;
      return known;
    }
    const command = this.get(word);
    if (command === undefined) return null;
    if (this.childrenOf(command).length > 0) {
      return args.length === 1 ? command : (this.get(`${word}|${args[1]}`) ?? null);
    }
    if (this.#lookupCache.size < LOOKUP_CACHE_SIZE_MAX) this.#lookupCache.set(word, command);
    return command;
  }
}

/** Creates the row of a container command, such as CONFIG, that requires a subcommand. */
function containerCommand(word: string, children: readonly Command[]): Command {
  const [oldest] = children.toSorted((a, b) => versionNumber(a.since) - versionNumber(b.since));
  const { group, since } = oldest!;
  const level = Math.min(...children.map((child) => child.level));
  return rowsOf(group)(word, -2, [], () => NOT_FROM_SCRIPTS, {
    // The containers that are older than FEED were released without a gate.
    level: level < FEEDS_LEVEL ? BASE_LEVEL : level,
    categories: CATEGORIES.filter((name) => name !== 'slow').map((name) => `-${name}` as const),
    docs: [since, 'Depends on subcommand.', `Commands that begin with ${word.toUpperCase()}.`],
  });
}

/** Converts a version such as `2.8.13` to a sortable number. */
export function versionNumber(version: string): number {
  return version.split('.').reduce((sum, part) => 100 * sum + Number(part), 0);
}

/** `count` is the number of arguments, including the command name. */
export function arityMatches({ arity }: { readonly arity: number }, count: number): boolean {
  return arity >= 0 ? count === arity : count >= -arity;
}

/** Command groups whose ACL category has a different name. */
const CATEGORY_OF_GROUP: Readonly<Partial<Record<CommandGroup, Category>>> = {
  generic: 'keyspace',
  'sorted-set': 'sortedset',
  transactions: 'transaction',
};

/** The ACL categories of a command, without @. */
export function categoriesOf({ flags, group, categories }: Command): readonly Category[] {
  const found = new Set<string>([flags.includes('fast') ? 'fast' : 'slow']);
  if (flags.includes('write')) found.add('write');
  if (flags.includes('readonly')) found.add('read');
  if (flags.includes('pubsub')) found.add('pubsub');
  if (flags.includes('blocking')) found.add('blocking');
  if (flags.includes('admin')) found.add('admin').add('dangerous');
  found.add(CATEGORY_OF_GROUP[group] ?? group);
  for (const change of categories) {
    if (change.startsWith('+')) found.add(change.slice(1));
    else found.delete(change.slice(1));
  }
  return CATEGORIES.filter((category) => found.has(category));
}
