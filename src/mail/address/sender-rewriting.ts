// Maps local sender addresses to public ones. Entries and lookup order follow the `generic` and
// `sender_canonical` tables of Postfix.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { tableEntries } from '../list-file.js';
import { domainOf, parseDomainEntry } from './domains.js';
import {
  type LocalDomains,
  localPartOf,
  lookUpAddress,
  mailboxKey,
  qualified,
} from './table-lookup.js';

/** Each side is `user@domain`, `user` or `@domain`. The pattern is in lower case, or `*`. */
export type RewriteRule = readonly [pattern: string, replacement: string];

export interface RewrittenAddress {
  readonly address: string;
  /** Only the rule `*` matched, so the new mailbox is shared with other senders. */
  readonly isCatchAll: boolean;
}

const CATCH_ALL = '*';
/** Excludes the characters of regexp tables, and those that would need quoting in a header. */
const RULE_ADDRESS = /^([\w.+=$%&'#~-]*)(?:@([^.].*))?$/;

export const rewriteRuleKind: Kind<RewriteRule> = kind(
  'sender:replacement',
  'a sender and its replacement, each as user@domain, user or @domain; the sender * matches all others',
  (text) => {
    const [first = '', second = '', ...rest] = text.split(/[\s:]+/);
    const pattern = first === CATCH_ALL ? first : parseRuleAddress(first);
    const replacement = parseRuleAddress(second);
    if (pattern && replacement && rest.length === 0) return [pattern.toLowerCase(), replacement];
    return new InvalidValue(`${quoted(text)} is not a rewrite rule`);
  },
  { itemKeys: ['sender', 'replacement'] },
);

function parseRuleAddress(text: string): string | null {
  const [, local = null, name] = RULE_ADDRESS.exec(text) ?? [];
  if (name === undefined) return local;
  const domain = parseDomainEntry(name);
  return domain === null ? null : `${local}@${domain}`;
}

/** Parses the text of a Postfix table. */
export function parseRewriteTable(contents: string): RewriteRule[] | InvalidValue {
  const rules: RewriteRule[] = [];
  for (const { number, text } of tableEntries(contents)) {
    const rule = rewriteRuleKind.parse(text);
    if (rule instanceof InvalidValue) return new InvalidValue(`line ${number}: ${rule.what}`);
    rules.push(rule);
  }
  return rules;
}

export class SenderRewriter {
  readonly #rules: ReadonlyMap<string, string>;
  readonly #catchAll: string | undefined;
  readonly #domains: LocalDomains;

  /** The first rule for a pattern takes precedence. */
  constructor(rules: readonly RewriteRule[], domains: LocalDomains) {
    this.#rules = new Map(rules.filter(([pattern]) => pattern !== CATCH_ALL).reverse());
    this.#catchAll = rules.find(([pattern]) => pattern === CATCH_ALL)?.[1];
    this.#domains = domains;
  }

  /** `address` is the envelope sender as the client gave it. Null without a rule, and for `<>`. */
  sender(address: string): RewrittenAddress | null {
    return address === '' ? null : this.#rewrite(address, [address]);
  }

  /**
   * Rewrites an address in the header. If it has no domain, as with cron, the envelope sender's
   * domain is assumed, then this machine's, and then the default domain.
   */
  author(address: string, envelopeSender: string): RewrittenAddress | null {
    if (address.includes('@')) return this.sender(address);
    const domain = domainOf(envelopeSender);
    return this.#rewrite(address, [
      domain === '' ? address : `${address}@${domain}`,
      `${address}@${this.#domains.hostname}`,
      address,
    ]);
  }

  #rewrite(original: string, candidates: readonly string[]): RewrittenAddress | null {
    const { hostname, defaultDomain } = this.#domains;
    const listed = candidates
      .map((candidate) => lookUpAddress(this.#rules, candidate, this.#domains))
      .find(Boolean);
    const replacement = listed ?? this.#catchAll;
    if (replacement === undefined) return null;
    const address = replacement.startsWith('@')
      ? localPartOf(original) + replacement
      : qualified(replacement, hostname);
    const isSame = mailboxKey(address) === mailboxKey(qualified(original, defaultDomain));
    return { address, isCatchAll: listed === undefined && !isSame };
  }
}
