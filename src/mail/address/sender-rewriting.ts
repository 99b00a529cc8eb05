// Maps local sender addresses to public ones. Entries and lookup order follow the `generic` and
// `sender_canonical` tables of Postfix.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { listLines } from '../list-file.js';
import { domainOf, parseDomainEntry } from './domains.js';
import { tagPrefixes } from './tags.js';

/** Each side is `user@domain`, `user` or `@domain`. The pattern is in lower case. */
export type RewriteRule = readonly [pattern: string, replacement: string];

/** Excludes the characters of regexp tables, and those that would need quoting in a header. */
const RULE_ADDRESS = /^([\w.+=$%&'#~-]*)(?:@([^.].*))?$/;

export const rewriteRuleKind: Kind<RewriteRule> = kind(
  'sender:replacement',
  'a sender and its replacement, each as user@domain, user or @domain',
  (text) => {
    const [pattern, replacement, ...rest] = text.split(/[\s:]+/).map(parseRuleAddress);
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

/** Parses the text of a Postfix table, in which an indented line continues an entry. */
export function parseRewriteTable(contents: string): RewriteRule[] | InvalidValue {
  const entries: { readonly number: number; text: string }[] = [];
  for (const { number, text, isIndented } of listLines(contents)) {
    const last = entries.at(-1);
    if (isIndented && last !== undefined) last.text += ` ${text}`;
    else entries.push({ number, text });
  }
  const rules: RewriteRule[] = [];
  for (const { number, text } of entries) {
    const rule = rewriteRuleKind.parse(text);
    if (rule instanceof InvalidValue) return new InvalidValue(`line ${number}: ${rule.what}`);
    rules.push(rule);
  }
  return rules;
}

export class SenderRewriter {
  readonly #rules: ReadonlyMap<string, string>;
  readonly #hostname: string;
  readonly #rewritesHeader: boolean;

  /** The first rule for a pattern takes precedence. */
  constructor(rules: readonly RewriteRule[], hostname: string, rewritesHeader: boolean) {
    this.#rules = new Map(rules.toReversed());
    this.#hostname = hostname.toLowerCase();
    this.#rewritesHeader = rewritesHeader;
  }

  /** The replacement for an envelope sender; null if no rule matches, and for `<>`. */
  sender(address: string): string | null {
    if (address === '' || this.#rules.size === 0) return null;
    const local = address.replace(/@[^@]*$/, '');
    const domain = local === address ? this.#hostname : domainOf(address);
    const names = tagPrefixes(local.toLowerCase());
    const isLocal = domain === this.#hostname || domain === 'localhost';
    const patterns = [
      ...names.map((name) => `${name}@${domain}`),
      ...(isLocal ? names : []),
      `@${domain}`,
    ];
    const replacement = patterns.map((pattern) => this.#rules.get(pattern)).find(Boolean);
    if (replacement === undefined) return null;
    if (replacement.startsWith('@')) return local + replacement;
    return replacement.includes('@') ? replacement : `${replacement}@${this.#hostname}`;
  }

  /** Rewrites an address in From. If it has no domain, as with cron, the envelope's is assumed. */
  author(address: string, envelopeSender: string): string | null {
    if (!this.#rewritesHeader || envelopeSender === '') return null;
    const qualified = address.includes('@') ? address : `${address}@${domainOf(envelopeSender)}`;
    return this.sender(qualified) ?? this.sender(address);
  }
}
