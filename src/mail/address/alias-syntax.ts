// Parses recipient aliases from settings, and from Postfix's `aliases` and `virtual` files.

import { REPLACEMENT_CHARACTER } from '../../base/text/text-encoding.js';
import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { tableEntries } from '../list-file.js';
import { parseDomainEntry } from './domains.js';
import { readPath } from './path.js';
import { mailboxKey } from './table-lookup.js';

/** The pattern and each target are `user@domain`, `user` or `@domain`. */
export interface AliasRule {
  /** In lower case. */
  readonly pattern: string;
  readonly targets: readonly string[];
  /** Where the rule is written, for error messages. */
  readonly source: string;
}

const ENTRY = /^("[^"]*"|[^\s:]+)(?:\s*:(?!include:)|\s)\s*(.*)$/i;
const COMMAND_OR_FILE = /(?:^|[\s,])"?(\||\/|:include:)/i;
/** `Ann Smith <ann@example.org>`, up to the previous comma. */
const NAMED_ADDRESS = /(?<=^|,)(?:"[^"]*"|[^",<>@])*<([^<>]*)>/g;
const ALIAS_ADDRESS = /^[\p{L}\p{N}_.+=$%&'#~-]+(?:@|$)/u;

export const aliasKind: Kind<AliasRule> = kind(
  'recipient:targets',
  'a recipient and its targets, each as user@domain, user or @domain',
  (text) => parseAlias(text, 'rewrite.aliases'),
  { itemKeys: ['recipient', 'targets'] },
);

export const mailboxKind: Kind<string> = kind('address', 'an address with a domain', (text) => {
  const address = parseAddress(text);
  return address !== null && address.indexOf('@') > 0 ? address : notAnAddress(text);
});

export function parseAliasTable(contents: string, file: string): AliasRule[] | InvalidValue {
  const rules: AliasRule[] = [];
  for (const { number, text, isIndented } of tableEntries(contents)) {
    // In a file that is indented throughout, the first alias would have every address as a target.
    const rule = isIndented
      ? new InvalidValue('is indented, but there is no entry to continue')
      : parseAlias(text, `rewrite.alias_files: ${file}: line ${number}`);
    if (rule instanceof InvalidValue) return new InvalidValue(`line ${number}: ${rule.what}`);
    rules.push(rule);
  }
  return rules;
}

function parseAlias(text: string, source: string): AliasRule | InvalidValue {
  const [, name = text, value = ''] = ENTRY.exec(text) ?? [];
  if (/^[*/]/.test(name)) {
    return new InvalidValue(`${quoted(name)} is a wildcard (rewrite.redirect_to matches all mail)`);
  }
  const pattern = parseAddress(name);
  if (pattern === null) return notAnAddress(name);
  const [, unsupported] = COMMAND_OR_FILE.exec(value) ?? [];
  if (unsupported !== undefined) {
    const what = unsupported === '|' ? 'a pipe' : 'a file';
    return new InvalidValue(`${quoted(name)} has ${what} as its target`);
  }
  const addresses = value.replace(/\([^()]*\)/g, ' ').replace(NAMED_ADDRESS, '$1');
  // In `Ann Smith ann@example.org`, the first two words are not local users.
  if (/(?:^|,)\s*[^\s,@]+\s+[^\s,@]+\s+[^\s,]*@/.test(addresses)) {
    return new InvalidValue(`${quoted(name)} needs commas between its targets, or <> after a name`);
  }
  const targets: string[] = [];
  for (const word of addresses.split(/[\s,]+/).filter(Boolean)) {
    // Sendmail's `\ann` is the usual way for an alias to list itself.
    const target = parseAddress(word.replace(/^\\/, ''));
    if (target === null) return notAnAddress(word);
    targets.push(target);
  }
  if (targets.length === 0) return new InvalidValue(`${quoted(name)} has no target`);
  const key = pattern.includes('@') ? mailboxKey(pattern) : pattern.toLowerCase();
  return { pattern: key, targets, source };
}

function parseAddress(word: string): string | null {
  if (word.includes(REPLACEMENT_CHARACTER)) return null;
  const text = word.replace(/^"(.*)"$/, '$1');
  if (/^@[^.]/.test(text)) {
    const domain = parseDomainEntry(text.slice(1));
    return domain === null ? null : `@${domain}`;
  }
  const path = ALIAS_ADDRESS.test(text) ? readPath(text) : null;
  return path?.rest === '' ? path.address : null;
}

function notAnAddress(text: string): InvalidValue {
  const what = text.includes(REPLACEMENT_CHARACTER) ? 'UTF-8' : 'an address';
  return new InvalidValue(`${quoted(text)} is not ${what}`);
}
