// Parses one line of a recipient list: an entry of a Postfix table (`key value`), or a row that a
// spreadsheet, directory or mail client has exported. The cost is linear in the line's length.

import { parseDomainEntry } from '../address/domains.js';

/** `ann@example.org`, or `@example.org` for all addresses of the domain. */
export interface ListedRecipient {
  readonly name: string;
  /** False for an entry that Postfix would refuse: `old@example.org REJECT`. */
  readonly exists: boolean;
}

export interface RecipientLine {
  readonly recipients: readonly ListedRecipient[];
  /** Addresses in the value of a table entry, such as the targets of an alias. */
  readonly targets: readonly string[];
  /** What the operator should check; empty if the line is clear. */
  readonly warning: string;
}

type DomainParser = typeof parseDomainEntry;

const NO_ADDRESS = 'skipped; expected an address such as ann@example.org, or @example.org';

/** Fast path for the usual line, since a list may have a million. */
const PLAIN_ADDRESS_LINE = /^([\w.+-]+)@([\w-][\w.-]*)(?:\s+OK)?$/i;
/** Text between separators, quotes and brackets. It may begin with a quoted local part. */
const WORD = /(?:"(?:[^"\\,;\t]|\\.){1,64}"(?=@))?[^\s,;|"<>(){}[\]]+/g;
/** White space ends the key of a table entry, unless it is next to a separator or a bracket. */
const KEY_END = /(?<![\s,;|])\s+(?![\s,;|<])/;
const REJECT_ACTION = /^(?:reject|discard|defer|[45]\d\d\s+[45]\.\d+\.\d+)(?:[\s:]|$)/i;
const REJECT_CODE = /^(?:421|45[0-4]|521|55[0-7]|571)(?!\S)/;
/** A number followed by words, but not by a unit as in a quota of `550 MB`. */
const CODE_AND_TEXT = /^[45]\d\d +(?!(?:[kmgt]i?b?|bytes)\b)[^\s\d]/i;
/** Prefixes of the non-SMTP addresses that Exchange exports for a mailbox. */
const OTHER_PROTOCOL = /^(?:sip|spo|eum|x400|x500):/i;
const WORD_LENGTH_MAX = 1_000;

/** `line` is trimmed and has no comment. */
export function parseLine(line: string, domainIn: DomainParser = parseDomainEntry): RecipientLine {
  const [, local, place = ''] = PLAIN_ADDRESS_LINE.exec(line) ?? [];
  const domain = local === undefined ? null : domainIn(place);
  if (domain !== null) return acceptingLine([`${local?.toLowerCase()}@${domain}`]);
  const keyEnd = KEY_END.exec(line)?.index ?? line.length;
  const key = line.slice(0, keyEnd);
  const value = line.slice(keyEnd).trim();
  if (key.includes('@') && !key.includes('<')) {
    return applyTableValue(parseRow(key, domainIn), value, domainIn);
  }
  const bare = key.length > WORD_LENGTH_MAX ? null : domainIn(key.replace(/^"(.*)"$/, '$1'));
  const isDomain = bare?.includes('.') === true && !bare.startsWith('.');
  if (!isDomain || (value.includes('@') && !isRejection(value))) {
    const row = parseRow(line, domainIn);
    return isRejection(value) && key.includes('@') ? applyTableValue(row, value, domainIn) : row;
  }
  const isClear = /^(?:ok)?$/i.test(value) || isRejection(value);
  const warning = isClear ? '' : `read as a catch-all; write @${bare} if that is intended`;
  return applyTableValue(acceptingLine([`@${bare}`], warning), value, domainIn);
}

function acceptingLine(names: readonly string[], warning = ''): RecipientLine {
  return { recipients: names.map((name) => ({ name, exists: true })), targets: [], warning };
}

/** Finds the addresses in any column. A domain beside them is never a catch-all. */
function parseRow(text: string, domainIn: DomainParser): RecipientLine {
  const words = (text.match(WORD) ?? []).filter((word) => !OTHER_PROTOCOL.test(word));
  const candidates = words.filter((word) => word.includes('@'));
  const hasOnlyDomains = words.every((word) => word.startsWith('@'));
  const names = candidates
    .map((word) => parseAddress(word, domainIn))
    .filter((name) => name !== null)
    .filter((name) => hasOnlyDomains || !name.startsWith('@'));
  if (names.length === 0) return acceptingLine([], NO_ADDRESS);
  const isComplete = names.length === candidates.length;
  return acceptingLine(names, isComplete ? '' : 'skipped a word with @ that is not a full address');
}

function applyTableValue(key: RecipientLine, value: string, domainIn: DomainParser): RecipientLine {
  if (value === '') return key;
  if (isRejection(value)) {
    return { ...key, recipients: key.recipients.map(({ name }) => ({ name, exists: false })) };
  }
  const targets = parseRow(value, domainIn)
    .recipients.map(({ name }) => name)
    .filter((name) => !name.startsWith('@'));
  const mayBeCode = CODE_AND_TEXT.test(value) || (REJECT_CODE.test(value) && value[3] !== ' ');
  const warning = mayBeCode
    ? `accepted, since ${value.slice(0, 3)} may be a quota; write REJECT to refuse the address`
    : key.warning;
  return { recipients: key.recipients, targets, warning };
}

function isRejection(value: string): boolean {
  return REJECT_ACTION.test(value) || (REJECT_CODE.test(value) && CODE_AND_TEXT.test(value));
}

/** Also reads `SMTP:ann@example.org`, `'ann@example.org'` and a line of a passwd file. */
function parseAddress(word: string, domainIn: DomainParser): string | null {
  if (word.length > WORD_LENGTH_MAX) return null;
  const text = word.replace(/^'(.*)'$/, '$1').replace(/^(?:[^"@:]*:)+/, '');
  const [, local = '', place = ''] = /^(".*"|[^@]*)@([^@:]+?)\.?(?::|$)/.exec(text) ?? [];
  const domain = domainIn(place);
  return domain === null || domain.startsWith('.') ? null : `${localPartOf(local)}@${domain}`;
}

/** The canonical form of a local part: unquoted, NFC and lower case. */
export function localPartOf(text: string): string {
  const [, quoted] = /^"((?:[^"\\]|\\.)*)"$/.exec(text) ?? [];
  return (quoted?.replace(/\\(.)/g, '$1') ?? text).normalize('NFC').toLowerCase();
}
