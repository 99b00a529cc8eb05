// The key rules: the properties that keys have by their prefix (base/protocol/key-declarations.ts).
// Operators set theirs with the settings cache-prefixes and kept-prefixes, and libraries declare
// their keys.
//
// The declarations are stored among the cluster settings, under a name that no setting has.
// Snapshots, backups and other shards therefore carry the whole table.

import {
  type DeclaredKind,
  hasProperty,
  type KeyDeclaration,
  type KeyProperty,
} from '../../base/protocol/key-declarations.js';
import { parseJson } from '../../base/text/json.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import {
  type DeclaredRow,
  DeclaredRules,
  ROWS_MAX,
  ROWS_PER_USER_MAX,
  rowsIn,
} from './declared-rules.js';
import { PrefixMap } from './prefix-map.js';

/**
 * `cache` keys are evicted as the policy says. `counter` keys are evicted only while the policy
 * finds no `cache` key in any database. `kept` keys are never evicted.
 */
export type EvictionClass = 'cache' | 'counter' | 'kept';

export interface KeyRule {
  readonly kind: DeclaredKind | 'cache';
  readonly name: string;
  readonly source: 'setting' | 'default' | 'declared';
}

/** The parameter of a logged CONFIG SET that changes the declarations. Clients cannot set it. */
export const DECLARATIONS_PARAMETER = 'helios-key-rules';
export const DECLARED_NAME_BYTES_MAX = 512;

export const TOO_MANY_ROWS = new ErrorReply(
  `NOPERM a user can declare ${ROWS_PER_USER_MAX} queues and as many other key rules, and all ` +
    `users ${ROWS_MAX} rules; declare a common prefix, or remove old rules with KEYRULES FORGET`,
);

export class KeyRuleTable {
  /** Grows whenever the rules change. It is not replicated. */
  version = 0;
  /** If so, only the keys under these prefixes are evictable. */
  hasCachePrefixes = false;
  readonly #texts: Map<string, string>;
  #operatorTexts = ['', ''];
  #operatorList: readonly KeyRule[] = [];
  #operatorRules = new PrefixMap<KeyRule>();
  #declared = new DeclaredRules([]);
  /** The declarations as `#texts` has them; null if they have changed since. */
  #declaredText: string | null = '';

  /** `texts` are the explicit values of the cluster settings. */
  constructor(texts: Map<string, string>) {
    this.#texts = texts;
    this.reload();
  }

  /** The operator's rules, the defaults, and then the declarations. */
  get rules(): readonly KeyRule[] {
    return [...this.#operatorList, ...this.#declared.rules];
  }

  /** Depends only on the key's name and on `version`. A declaration never lowers the class. */
  evictionClassOf(key: string): EvictionClass {
    const kind = this.ruleOf(key)?.kind;
    if (kind === 'cache') return this.declares('counters', key) ? 'counter' : 'cache';
    if (this.hasCachePrefixes) return 'kept';
    if (kind === undefined) return 'cache';
    return hasProperty(kind, 'kept') ? 'kept' : 'counter';
  }

  /** The rule that decides. A cache prefix releases `counters`, but no other declared keys. */
  ruleOf(key: string): KeyRule | undefined {
    return this.#declared.byProperty.kept.keys.get(key) ?? this.ruleOfPrefix(key);
  }

  /** The rule of the keys that begin with `prefix`, unless a longer rule matches them. */
  ruleOfPrefix(prefix: string): KeyRule | undefined {
    const { kept, runs, counters } = this.#declared.byProperty;
    const keeping = kept.prefixes.find(prefix);
    if (keeping !== undefined) return keeping;
    const chosen = this.#operatorRules.find(prefix);
    if (chosen?.kind === 'kept') return chosen;
    // Queues are kept, so a rule with `runs` is one of the kind `limits` here.
    return runs.prefixes.find(prefix) ?? chosen ?? counters.prefixes.find(prefix);
  }

  /** The operator's rules that match the key, whether or not they decide. */
  operatorRulesOf(key: string): KeyRule[] {
    return this.#operatorRules.findAll(key);
  }

  /** True if a default or a declaration gives the key this property. */
  declares(property: KeyProperty, key: string): boolean {
    const { keys, prefixes } = this.#declared.byProperty[property];
    // ACL checks pass every argument of a command, and a lookup would hash a large value.
    if (key.length <= DECLARED_NAME_BYTES_MAX && keys.has(key)) return true;
    return prefixes.find(key) !== undefined;
  }

  /** True if the declaration would add nothing. */
  has(declaration: KeyDeclaration): boolean {
    return this.#declared.covers(declaration);
  }

  /** True if a declaration, not a default, has this name. */
  isDeclared(name: string): boolean {
    return this.#declared.hasName(name);
  }

  /** Applies the value of a logged CONFIG SET, which `declareCommand` or `forgetCommand` built. */
  change(json: string): Reply {
    const change = parseJson(json);
    const count =
      typeof change === 'string'
        ? this.#declared.forget(change)
        : this.#declared.declare(rowsIn(change));
    if (count === null) return TOO_MANY_ROWS;
    // The text takes its place among the settings now, because a dump has them in that order.
    this.#texts.set(DECLARATIONS_PARAMETER, '');
    this.#declaredText = null;
    if (count > 0) this.version++;
    return OK;
  }

  /** Call before reading all settings. A change leaves the text of the whole table to this call. */
  updateText(): void {
    if (this.#declaredText !== null) return;
    this.#declaredText = JSON.stringify(this.#declared.rows);
    this.#texts.set(DECLARATIONS_PARAMETER, this.#declaredText);
  }

  /** Call after all settings have been replaced. */
  reload(): void {
    const textOf = (name: string): string => this.#texts.get(name) ?? '';
    this.#loadOperatorRules(textOf('cache-prefixes'), textOf('kept-prefixes'));
    const declared = textOf(DECLARATIONS_PARAMETER);
    if (declared === this.#declaredText) return;
    this.#declaredText = declared;
    this.#declared = new DeclaredRules(rowsIn(parseJson(declared)));
    this.version++;
  }

  #loadOperatorRules(cache: string, kept: string): void {
    if (cache === this.#operatorTexts[0] && kept === this.#operatorTexts[1]) return;
    this.#operatorTexts = [cache, kept];
    this.#operatorList = [...settingRules('cache', cache), ...settingRules('kept', kept)];
    this.#operatorRules = new PrefixMap(this.#operatorList.map((rule) => [rule.name, rule]));
    this.hasCachePrefixes = this.#operatorList.some(({ kind }) => kind === 'cache');
    this.version++;
  }
}

export function declareCommand(declarations: readonly KeyDeclaration[], user: number): string[] {
  const rows = declarations.map(([kind, name]): DeclaredRow => [kind, name, user]);
  return ['CONFIG', 'SET', DECLARATIONS_PARAMETER, JSON.stringify(rows)];
}

export function forgetCommand(name: string): string[] {
  return ['CONFIG', 'SET', DECLARATIONS_PARAMETER, JSON.stringify(name)];
}

/** `text` is a list as CONFIG GET shows it. */
function settingRules(kind: 'cache' | 'kept', text: string): KeyRule[] {
  const names = new Set(text.split(/[\s,]+/).filter(Boolean));
  return [...names].map((name) => ({ kind, name, source: 'setting' }));
}
