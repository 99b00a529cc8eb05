// Expands recipient aliases recursively, as Postfix does. An address that lists itself is final.

import { InvalidValue } from '../../config/problem.js';
import type { AliasRule } from './alias-syntax.js';
import {
  type LocalDomains,
  localPartOf,
  lookUpAddress,
  mailboxKey,
  qualified,
} from './table-lookup.js';

const EXPANSION_MAX = 1_000;
const DEPTH_MAX = 100;

interface Expansion {
  /** The final addresses, by mailboxKey(). */
  readonly found: Map<string, string>;
  /** The aliases that are being expanded, outermost first. */
  readonly path: string[];
  /** The aliases that need no further expansion. */
  readonly done: Set<string>;
}

export class RecipientAliases {
  readonly #rules = new Map<string, AliasRule>();
  readonly #domains: LocalDomains;
  /** The mailboxes that replace all recipients; null if mail is not redirected. */
  readonly redirect: readonly string[] | null;

  /** The first rule for a pattern takes precedence. */
  constructor(rules: readonly AliasRule[], redirect: readonly string[], domains: LocalDomains) {
    for (const rule of rules)
      if (!this.#rules.has(rule.pattern)) this.#rules.set(rule.pattern, rule);
    this.#domains = domains;
    this.redirect = redirect.length === 0 ? null : redirect;
  }

  /** The first loop or oversized alias, with its place in the configuration. */
  findProblem(): string | null {
    for (const { pattern } of this.#rules.values()) {
      const anyUser = pattern.startsWith('@') ? `*${pattern}` : pattern;
      for (const address of new Set([anyUser, qualified(anyUser, this.#domains.hostname)])) {
        const targets = this.#expand(address);
        if (targets instanceof InvalidValue) return targets.what;
      }
    }
    return null;
  }

  /** `address` is the recipient as the client gave it. Null if it is not an alias. */
  targetsOf(address: string): readonly string[] | InvalidValue | null {
    return this.redirect ?? (this.#ruleFor(address) === undefined ? null : this.#expand(address));
  }

  #expand(address: string): string[] | InvalidValue {
    const expansion: Expansion = { found: new Map(), path: [], done: new Set() };
    return this.#visit(address, expansion) ?? [...expansion.found.values()];
  }

  #visit(address: string, expansion: Expansion): InvalidValue | null {
    const { found, path, done } = expansion;
    const rule = this.#ruleFor(address);
    if (rule === undefined) return this.#addFinal(address, expansion);
    const key = address.toLowerCase();
    if (done.has(key)) return null;
    const problem = (what: string): InvalidValue => new InvalidValue(`${rule.source}: ${what}`);
    if (path.includes(key)) return problem(`alias loop: ${[...path, key].join(' -> ')}`);
    if (path.length >= DEPTH_MAX) return problem(`aliases are nested over ${DEPTH_MAX} deep`);
    const targets = rule.targets.map((target) =>
      target.startsWith('@') ? localPartOf(address) + target : target,
    );
    if (targets.some((target) => target.toLowerCase() === key)) done.add(key);
    path.push(key);
    for (const target of targets) {
      const failure =
        this.#ruleFor(target) === rule
          ? this.#addFinal(target, expansion)
          : this.#visit(target, expansion);
      if (failure !== null) return failure;
      if (found.size > EXPANSION_MAX)
        return problem(`${path[0]} has over ${EXPANSION_MAX} targets`);
    }
    path.pop();
    done.add(key);
    return null;
  }

  #addFinal(address: string, { found }: Expansion): null {
    const mailbox = qualified(address, this.#domains.defaultDomain);
    found.set(mailboxKey(mailbox), mailbox);
    return null;
  }

  #ruleFor(address: string): AliasRule | undefined {
    return lookUpAddress(this.#rules, address, this.#domains);
  }
}
