// The key rules of the libraries: the defaults, and the declarations with their limits. A change
// visits only the rules of its own user and those that match its name.

import {
  covers,
  DECLARED_KINDS,
  DEFAULT_DECLARATIONS,
  type DeclaredKind,
  hasProperty,
  isDeclaredByDefault,
  isPrefixKind,
  type KeyDeclaration,
  type KeyProperty,
} from '../../base/protocol/key-declarations.js';
import { PrefixMap } from './prefix-map.js';

/** Counted separately for queues, so that they leave room for a user's rate limits and secrets. */
export const ROWS_PER_USER_MAX = 1000;
export const ROWS_MAX = 10_000;

export type DeclaredRow = readonly [kind: DeclaredKind, name: string, userNumber: number];

export interface DeclaredRule {
  readonly kind: DeclaredKind;
  readonly name: string;
  readonly source: 'default' | 'declared';
}

/** The rules that give one property. */
class RuleIndex {
  readonly keys = new Map<string, DeclaredRule>();
  readonly prefixes = new PrefixMap<DeclaredRule>();
}

const DEFAULT_RULES = DEFAULT_DECLARATIONS.map(
  ([kind, name]): DeclaredRule => ({ kind, name, source: 'default' }),
);

export class DeclaredRules {
  readonly byProperty: Readonly<Record<KeyProperty, RuleIndex>> = {
    kept: new RuleIndex(),
    counters: new RuleIndex(),
    reserved: new RuleIndex(),
    runs: new RuleIndex(),
    drains: new RuleIndex(),
  };
  /** In the order of declaration. */
  readonly #rows = new Set<DeclaredRow>();
  readonly #rowsByName = new PrefixMap<readonly DeclaredRow[]>();
  readonly #rowsByUser = new Map<number, Set<DeclaredRow>>();

  constructor(rows: readonly DeclaredRow[]) {
    for (const { name } of DEFAULT_RULES) this.#setRowsOf(name, []);
    for (const row of rows) this.#add(row);
  }

  get rows(): DeclaredRow[] {
    return [...this.#rows];
  }

  /** The defaults, and then the declarations. */
  get rules(): DeclaredRule[] {
    return [...DEFAULT_RULES, ...this.rows.map(ruleOf)];
  }

  hasName(name: string): boolean {
    return this.#rowsByName.get(name) !== undefined;
  }

  /** True if the declaration would add nothing. */
  covers(declaration: KeyDeclaration): boolean {
    if (isDeclaredByDefault(declaration)) return true;
    const candidates = this.#rowsByName.findAll(declaration[1]).flat();
    return candidates.some(([kind, name]) => covers([kind, name], declaration));
  }

  /**
   * Adds the rows that are not covered. A wider prefix replaces the same user's narrower ones.
   * Returns the number of new rows, or null, without a change, if they do not fit.
   */
  declare(rows: readonly DeclaredRow[]): number | null {
    const added: DeclaredRow[] = [];
    const replaced = new Set<DeclaredRow>();
    for (const row of rows) {
      const [kind, name, user] = row;
      // A replaced row may take part, because its replacement covers whatever it did.
      if (this.covers([kind, name]) || added.some((other) => coversRow(other, row))) continue;
      let ownCount = 1;
      for (const old of [...(this.#rowsByUser.get(user) ?? []), ...added]) {
        if (old[2] !== user || replaced.has(old)) continue;
        if (coversRow(row, old)) replaced.add(old);
        else if ((old[0] === 'queue') === (kind === 'queue')) ownCount++;
      }
      added.push(row);
      const total = this.#rows.size + added.length - replaced.size;
      if (ownCount > ROWS_PER_USER_MAX || total > ROWS_MAX) return null;
    }
    for (const row of added) this.#add(row);
    for (const row of replaced) this.#remove(row);
    return added.length;
  }

  /** Removes the rows with this name, and returns their number. */
  forget(name: string): number {
    const rows = this.#rowsByName.get(name) ?? [];
    for (const row of rows) this.#remove(row);
    return rows.length;
  }

  #add(row: DeclaredRow): void {
    const [, name, user] = row;
    this.#rows.add(row);
    this.#rowsByUser.getOrInsertComputed(user, () => new Set()).add(row);
    this.#setRowsOf(name, [...(this.#rowsByName.get(name) ?? []), row]);
  }

  #remove(row: DeclaredRow): void {
    const [, name, user] = row;
    this.#rows.delete(row);
    const own = this.#rowsByUser.get(user)!;
    own.delete(row);
    if (own.size === 0) this.#rowsByUser.delete(user);
    const others = this.#rowsByName.get(name)!.filter((other) => other !== row);
    this.#setRowsOf(name, others);
  }

  /** Of several rules with this name that give a property, the indexes get the last. */
  #setRowsOf(name: string, rows: readonly DeclaredRow[]): void {
    if (rows.length === 0) this.#rowsByName.delete(name);
    else this.#rowsByName.set(name, rows);
    const rules = [...DEFAULT_RULES.filter((rule) => rule.name === name), ...rows.map(ruleOf)];
    for (const [property, { keys, prefixes }] of Object.entries(this.byProperty)) {
      keys.delete(name);
      prefixes.delete(name);
      for (const rule of rules) {
        if (!hasProperty(rule.kind, property as KeyProperty)) continue;
        (isPrefixKind(rule.kind) ? prefixes : keys).set(name, rule);
      }
    }
  }
}

function ruleOf([kind, name]: DeclaredRow): DeclaredRule {
  return { kind, name, source: 'declared' };
}

function coversRow([kind, name]: DeclaredRow, [other, otherName]: DeclaredRow): boolean {
  // The names rarely match, and a declaration compares itself with each row of its user.
  return otherName.startsWith(name) && covers([kind, name], [other, otherName]);
}

/** Skips malformed rows, and the kinds of later versions. */
export function rowsIn(value: unknown): readonly DeclaredRow[] {
  const isRow = (row: unknown): row is DeclaredRow =>
    Array.isArray(row) && DECLARED_KINDS.includes(row[0]) && typeof row[1] === 'string';
  return Array.isArray(value) ? value.filter(isRow) : [];
}
