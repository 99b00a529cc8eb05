// The recipients that exist, from `recipients.list` or from a file.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { domainOf, parseDomainEntry } from '../address/domains.js';
import { isSrs, tagPrefixes, withoutBatv } from '../address/tags.js';
import { type LineWarning, listLines } from '../list-file.js';
import { localPartOf, parseLine, type RecipientLine } from './recipient-line.js';

export const listedRecipient: Kind<RecipientLine> = kind(
  'address',
  'addresses such as ann@example.org, or @example.org for a whole domain',
  (text) => {
    const line = parseLine(text);
    return line.recipients.length > 0 ? line : new InvalidValue(`${quoted(text)} is not valid`);
  },
);

export class RecipientTable {
  readonly #existsByAddress: ReadonlyMap<string, boolean>;
  readonly #domains: ReadonlySet<string>;

  constructor(lines: Iterable<RecipientLine>) {
    const names = new Map<string, boolean>();
    const domains = new Set<string>();
    const targets: string[] = [];
    for (const line of lines) {
      for (const { name, exists } of line.recipients) {
        names.set(name, exists);
        domains.add(name.slice(name.lastIndexOf('@')));
      }
      for (const target of line.targets) targets.push(target);
    }
    // The target of an alias exists, but does not make the list authoritative for its domain.
    for (const name of targets) {
      const domain = name.slice(name.lastIndexOf('@'));
      if (domains.has(domain) && !names.has(domain) && !names.has(name)) names.set(name, true);
    }
    this.#existsByAddress = names;
    this.#domains = domains;
  }

  get size(): number {
    return this.#existsByAddress.size;
  }

  /**
   * Ignores `+tag` and BATV parts. Null if the list cannot tell: it has no entry for the domain, or
   * the address is an SRS address, which only the server that created it can validate.
   */
  has(address: string): boolean | null {
    const domain = `@${domainOf(address)}`;
    if (!this.#domains.has(domain)) return null;
    const local = localPartOf(address.slice(0, address.lastIndexOf('@')));
    for (const candidate of [local, ...tagPrefixes(withoutBatv(local)), '']) {
      const exists = this.#existsByAddress.get(candidate + domain);
      if (exists !== undefined) return exists;
    }
    return isSrs(local) ? null : false;
  }

  /** Counts the entries that are missing from `other`. */
  countWithout(other: RecipientTable): number {
    let count = 0;
    for (const name of this.#existsByAddress.keys())
      if (!other.#existsByAddress.has(name)) count += 1;
    return count;
  }
}

export function readRecipients(text: string): {
  table: RecipientTable;
  warnings: readonly LineWarning[];
} {
  const warnings: LineWarning[] = [];
  return { table: new RecipientTable(parseLines(text, warnings)), warnings };
}

/** Exports contain text such as `Room #5`, which does not begin a comment. */
const COMMENT = /^\s*#|(?<=\s)#(?!\d)/;

function* parseLines(contents: string, warnings: LineWarning[]): Generator<RecipientLine> {
  const domains = new Map<string, string | null>();
  const domainIn = (word: string): string | null => {
    const known = domains.get(word);
    if (known !== undefined) return known;
    const domain = parseDomainEntry(word);
    domains.set(word, domain);
    return domain;
  };
  let hasMoreTargets = false;
  for (const { number, text, isIndented } of listLines(contents, COMMENT)) {
    // Spreadsheets write an empty row as separators only.
    if (!/[^\s,;"]/.test(text)) continue;
    let line = parseLine(text, domainIn);
    // In a Postfix table, an indented line continues the value of the line above.
    if (isIndented && hasMoreTargets) {
      const names = line.recipients.map(({ name }) => name).filter((name) => !name.startsWith('@'));
      line = { recipients: [], targets: [...names, ...line.targets], warning: '' };
    }
    hasMoreTargets = line.targets.length > 0 && text.endsWith(',');
    if (isIndented && line.recipients.length === 0 && !text.includes('@')) continue;
    if (line.warning !== '') warnings.push({ line: number, what: line.warning });
    yield line;
  }
}
