// One user's ACL rules: credentials and permissions. ACL SETUSER edits a copy and then swaps it in,
// which makes the command atomic.

import type { Catalogue } from '../../commands/catalogue.js';
import { type Command, type Denial, FEATURE_LEVEL, type Permissions } from '../../commands/spec.js';
import { reservedKeysAt } from '../replay/reserved-keys.js';
import { type KeyRules, Selector, type SelectorDump, SYNTAX_ERROR } from './selector.js';

const NOT_A_HASH =
  'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters';
const NO_SUCH_PASSWORD = 'The password you are trying to remove from the user does not exist';

export interface RulesDump {
  readonly enabled: boolean;
  readonly noPassword: boolean;
  readonly sanitizes: boolean;
  /** SHA-256 in hexadecimal digits. */
  readonly passwords: readonly string[];
  /** The root selector, followed by the selectors in parentheses. */
  readonly selectors: readonly SelectorDump[];
}

export class UserRules {
  readonly #catalogue: Catalogue;
  enabled = false;
  /** True if any password is accepted. */
  noPassword = false;
  /** For display only: RESTORE always validates its payload. */
  #sanitizesPayload = true;
  readonly #passwordHashes = new Set<string>();
  /** A rule about passwords was applied to this object. */
  setsPassword = false;
  #rootSelector: Selector;
  #extraSelectors: readonly Selector[] = [];

  constructor(catalogue: Catalogue, dump?: RulesDump) {
    this.#catalogue = catalogue;
    this.#rootSelector = new Selector(catalogue, dump?.selectors[0]);
    if (dump === undefined) return;
    this.enabled = dump.enabled;
    this.noPassword = dump.noPassword;
    this.#sanitizesPayload = dump.sanitizes;
    for (const hash of dump.passwords) this.#passwordHashes.add(hash);
    this.#extraSelectors = dump.selectors.slice(1).map((each) => new Selector(catalogue, each));
  }

  dump(): RulesDump {
    return {
      enabled: this.enabled,
      noPassword: this.noPassword,
      sanitizes: this.#sanitizesPayload,
      passwords: this.passwords,
      selectors: this.selectors.map((each) => each.dump()),
    };
  }

  get passwords(): readonly string[] {
    return [...this.#passwordHashes];
  }

  get selectors(): readonly Selector[] {
    return [this.#rootSelector, ...this.#extraSelectors];
  }

  /** Null if unrestricted. Reserved keys need an explicit pattern. */
  permissionsOf(
    userName: string,
    level = FEATURE_LEVEL,
    isReserved = reservedKeysAt(level),
  ): Permissions | null {
    const { selectors } = this;
    if (selectors.some((each) => each.allowsAll)) return null;
    const keyRules = { level, isReserved };
    return new RestrictedPermissions(userName, selectors, this.#catalogue, keyRules);
  }

  /** Applies a rule at a feature level. Returns an error message, or null. */
  apply(rule: string, level: number): string | null {
    if (/^(?:[#!]|nopass$|reset(?:pass)?$)/i.test(rule)) this.setsPassword = true;
    if (rule.startsWith('#') || rule.startsWith('!')) return this.#setPassword(rule);
    if (rule.startsWith('(') && rule.endsWith(')')) return this.#addSelector(rule, level);
    switch (rule.toLowerCase()) {
      case '':
        return null;
      case 'on':
      case 'off':
        this.enabled = rule.length === 2;
        return null;
      case 'sanitize-payload':
      case 'skip-sanitize-payload':
        this.#sanitizesPayload = !/^skip/i.test(rule);
        return null;
      case 'nopass':
      case 'resetpass':
        this.noPassword = /^n/i.test(rule);
        this.#passwordHashes.clear();
        return null;
      case 'clearselectors':
        this.#extraSelectors = [];
        return null;
      case 'reset':
        this.#reset();
        return null;
      default:
        return this.#rootSelector.apply(rule, level);
    }
  }

  #reset(): void {
    this.enabled = false;
    this.noPassword = false;
    this.#sanitizesPayload = true;
    this.#passwordHashes.clear();
    this.#rootSelector = new Selector(this.#catalogue);
    this.#extraSelectors = [];
  }

  #setPassword(rule: string): string | null {
    const hash = rule.slice(1);
    if (!/^[0-9a-f]{64}$/.test(hash)) return NOT_A_HASH;
    if (rule.startsWith('!')) return this.#passwordHashes.delete(hash) ? null : NO_SUCH_PASSWORD;
    this.#passwordHashes.add(hash);
    this.noPassword = false;
    return null;
  }

  #addSelector(rule: string, level: number): string | null {
    if (rule.length < 2) return SYNTAX_ERROR;
    const selector = new Selector(this.#catalogue);
    const words = rule.slice(1, -1).split(/[ \t\n\v\f\r]+/);
    for (const word of words.filter((each) => each !== '')) {
      const problem = selector.apply(word, level);
      if (problem !== null) return problem;
    }
    this.#extraSelectors = [...this.#extraSelectors, selector];
    return null;
  }

  /** The words of `flags` in ACL GETUSER. */
  get flags(): readonly string[] {
    return [
      this.enabled ? 'on' : 'off',
      ...(this.noPassword ? ['nopass'] : []),
      this.#sanitizesPayload ? 'sanitize-payload' : 'skip-sanitize-payload',
    ];
  }

  /** As ACL LIST shows it. */
  toString(): string {
    const hashes = this.passwords.map((hash) => `#${hash}`);
    const others = this.#extraSelectors.map((each) => `(${each})`);
    return [...this.flags, ...hashes, this.#rootSelector, ...others].join(' ');
  }
}

class RestrictedPermissions implements Permissions {
  readonly userName: string;
  readonly #selectors: readonly Selector[];
  readonly #catalogue: Catalogue;
  readonly #keyRules: KeyRules;

  constructor(
    userName: string,
    selectors: readonly Selector[],
    catalogue: Catalogue,
    keyRules: KeyRules,
  ) {
    this.userName = userName;
    this.#selectors = selectors;
    this.#catalogue = catalogue;
    this.#keyRules = keyRules;
  }

  /** Like Redis, reports the most specific denial among the selectors. */
  denial(command: Command, args: readonly string[], db = 0): Denial | null {
    let found: Denial | null = null;
    for (const selector of this.#selectors) {
      const denial = selector.denial(command, args, this.#keyRules, db);
      if (denial === null) return null;
      if (found === null || isMoreSpecific(denial, found)) found = denial;
    }
    return found;
  }

  allowsCommand(command: Command): boolean {
    return this.#selectors.some((each) => each.allowsCommand(command));
  }

  allowsChannel(name: string, isPattern: boolean): boolean {
    return this.#selectors.some((each) => each.allowsChannel(name, isPattern));
  }

  readsAllKeys(args: readonly string[], db: number, prefix = ''): boolean {
    const command = this.#catalogue.find(args);
    if (command === null) return false;
    return this.#selectors.some(
      (each) => each.readsPrefix(prefix) && each.denial(command, args, this.#keyRules, db) === null,
    );
  }

  writesPrefix(prefix: string, db: number): boolean {
    return this.#selectors.some((each) => each.writesPrefix(prefix) && each.writesIn(db));
  }

  writesKey(key: string, db: number, asReserved: boolean): boolean {
    return this.#selectors.some((each) => each.writesKey(key, asReserved) && each.writesIn(db));
  }

  hides(key: string): boolean {
    return this.#keyRules.isReserved(key);
  }
}

const DENIAL_PRECEDENCE: readonly Denial['reason'][] = ['command', 'database', 'key', 'channel'];

function isMoreSpecific(a: Denial, b: Denial): boolean {
  const difference = DENIAL_PRECEDENCE.indexOf(a.reason) - DENIAL_PRECEDENCE.indexOf(b.reason);
  return difference > 0 || (difference === 0 && a.at > b.at);
}
