// The part of a source that is imported: one database, or the keys with certain prefixes in it.

import { keyPositions } from '../../store/commands/key-specifications.js';
import { OPERAND_COUNTS } from '../../store/commands/keys/sort.js';
import { optionsOf } from '../../store/commands/option-list.js';
import { dataCommands } from '../../store/commands/registry.js';
import type { Command } from '../../store/commands/spec.js';
import { hasAnyPrefix } from '../../store/keyspace/database.js';
import type { DatabaseKey } from './comparison.js';
import { mayBeExpiry } from './expiry.js';
import { quoteKey } from './large-values.js';
import { type KeyCommand, UnfollowableError } from './stream-parser.js';

export class Part {
  readonly sourceDb: number;
  readonly targetDb: number;
  /** Byte strings, none of which begins with another. Empty for the whole database. */
  readonly prefixes: readonly string[];
  /** True if the operator has not named the source's database. */
  readonly isDbImplied: boolean;

  constructor(
    sourceDb: number,
    targetDb: number,
    prefixes: readonly string[],
    isDbImplied = false,
  ) {
    this.isDbImplied = isDbImplied;
    this.sourceDb = sourceDb;
    this.targetDb = targetDb;
    const all = [...new Set(prefixes)].sort();
    this.prefixes = all.filter((prefix, at) => !hasAnyPrefix(prefix, all.slice(0, at)));
  }

  has({ db, key }: DatabaseKey): boolean {
    return db === this.sourceDb && (this.prefixes.length === 0 || hasAnyPrefix(key, this.prefixes));
  }

  /**
   * Takes one command or one transaction of the source, and returns what concerns the part, with
   * the target's database. Throws UnfollowableError for a write across the part's border.
   */
  select(unit: readonly KeyCommand[]): readonly KeyCommand[] {
    const selected: KeyCommand[] = [];
    let inside: DatabaseKey | undefined;
    let outside: DatabaseKey | undefined;
    for (const [db, args] of unit) {
      const command = dataCommands.find(args);
      const keys = this.#keysOf(command, db, args);
      const own = keys.find((key) => this.has(key));
      inside ??= own;
      outside ??= keys.find((key) => !this.has(key));
      if (own !== undefined) {
        // A COPY is replicated only if it has succeeded. Its DB option has the source's number.
        const words = command?.name === 'copy' ? [...args.slice(0, 3), 'REPLACE'] : args;
        selected.push([this.targetDb, words]);
      } else if (command !== null && keys.length === 0 && this.#losesKeys(command, db, args)) {
        selected.push([this.targetDb, ['FLUSHDB']]);
      }
    }
    // A read that meets expired keys or fields is replicated as a transaction of their deletions.
    if (inside === undefined || outside === undefined || unit.every(mayBeExpiry)) return selected;
    const what = unit.length > 1 ? 'a transaction or script' : unit[0]![1][0]!.toUpperCase();
    throw new UnfollowableError(
      `${what} on the source uses ${describeKey(inside)}, which is imported, and ` +
        `${describeKey(outside)}, which is not. Use --cancel, and import both keys or neither`,
    );
  }

  /** Whether a command without keys flushes the part's database. */
  #losesKeys({ name }: Command, db: number, args: readonly string[]): boolean {
    if (
      name === 'swapdb' &&
      (Number(args[1]) === this.sourceDb) !== (Number(args[2]) === this.sourceDb)
    ) {
      throw new UnfollowableError(
        `the source has swapped the imported database: ${args.join(' ')}`,
      );
    }
    return name === 'flushall' || (name === 'flushdb' && db === this.sourceDb);
  }

  #keysOf(command: Command | null, db: number, args: readonly string[]): readonly DatabaseKey[] {
    if (command === null) {
      // Any argument may be a key. If one could be in the part, the target names the command.
      return args
        .slice(1)
        .map((key) => ({ db, key }))
        .filter((key) => this.has(key));
    }
    const keys = keyPositions(command.keys, args).map((at) => ({ db, key: args[at]! }));
    const destination = command.databases?.(args, db).at(-1) ?? db;
    if (keys.length > 0 && destination !== db) {
      return [keys[0]!, { db: destination, key: keys.at(-1)!.key }];
    }
    return command.name === 'sort' ? [...keys, ...sortPatterns(db, args)] : keys;
  }
}

/** SORT reads the keys that its BY and GET patterns produce. */
function sortPatterns(db: number, args: readonly string[]): readonly DatabaseKey[] {
  return [...optionsOf(args, 2, OPERAND_COUNTS)]
    .filter(({ word, operandAt }) => /^(?:by|get)$/.test(word) && args[operandAt]?.includes('*'))
    .map(({ operandAt }) => ({ db, key: args[operandAt]! }));
}

function describeKey({ db, key }: DatabaseKey): string {
  return `${quoteKey(key)} in database ${db}`;
}
