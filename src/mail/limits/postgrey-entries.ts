// Parses the entries of postgrey's whitelist_clients and whitelist_recipients.

import { type Kind, kind, list } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import type { AccessListEntry } from '../address/access-list.js';
import { parseDomainEntry } from '../address/domains.js';
import { parseLooseNetwork, parseNetwork } from '../address/networks.js';

export const exemptClient: Kind<AccessListEntry | RegExp> = kind(
  'domain|network|/regex/',
  'a domain of client names, an address or network, or a /regular expression/',
  (text) => {
    if (text.startsWith('/')) return parsePerlRegex(text);
    if (/^\d+\.\d+\.\d+$/.test(text)) return parseNetwork(`${text}.0/24`);
    if (/^\d+\.\d+$/.test(text)) return parseNetwork(`${text}.0.0/16`);
    return /^[\d./]+$|:/.test(text) ? parseLooseNetwork(text) : parseDomain(text);
  },
);

const clientLines = list(exemptClient, false);

/** Commas and white space separate the entries, but a regular expression may contain commas. */
export const exemptClients: typeof clientLines = {
  ...clientLines,
  parse: (text) => clientLines.parse(text.match(/\/\S+?\/i?(?![^\s,])|[^\s,]+/g)?.join('\n') ?? ''),
};

/** A string is `name@domain`, `name@` or a domain. */
export const exemptRecipient: Kind<string | RegExp> = kind(
  'recipient',
  'name@domain, name@, a domain, or a /regular expression/',
  (text) => {
    if (text.startsWith('/')) return parsePerlRegex(text);
    const [, local = '', rest = text] = /^([^\s@]+@)(.*)$/.exec(text) ?? [];
    const domain = rest === '' ? '' : parseDomain(rest);
    return domain instanceof InvalidValue ? domain : local.toLowerCase() + domain;
  },
);

function parseDomain(text: string): string | InvalidValue {
  const domain = /^\.|\s/.test(text) ? null : parseDomainEntry(text);
  return domain ?? new InvalidValue(`${quoted(text)} is not a domain`);
}

/** Syntax that JavaScript would silently read as something else. */
const PERL_ONLY = /\\[^dDsSwWbBx]|\[:\w+:\]|\(\?i\)/g;
const PERL_TO_JS: Readonly<Record<string, string>> = {
  '\\A': '^',
  '\\z': '$',
  '\\Z': '$',
  '(?i)': '',
  '[:alnum:]': 'a-z\\d',
  '[:alpha:]': 'a-z',
  '[:digit:]': '\\d',
  '[:lower:]': 'a-z',
  '[:xdigit:]': 'a-f\\d',
};

const GROUP_DEPTH_MAX = 32;
const GROUPS_MAX = 500;

/** V8 aborts the process, instead of throwing, if its regex compiler runs out of stack. */
function isTooComplex(source: string): boolean {
  let depth = 0;
  let groups = 0;
  for (const character of source.replace(/\\./g, '_').replace(/\[[^\]]*\]/g, '_')) {
    if (character === ')') depth -= 1;
    if (character !== '(') continue;
    depth += 1;
    groups += 1;
    if (depth > GROUP_DEPTH_MAX || groups > GROUPS_MAX) return true;
  }
  return false;
}

function parsePerlRegex(text: string): RegExp | InvalidValue {
  const wrong = new InvalidValue(`${quoted(text)} is not a supported regular expression`);
  const [, perl] = /^\/(\S+)\/i?$/.exec(text) ?? [];
  if (perl === undefined || isTooComplex(perl)) return wrong;
  const isUnknown = (part: string): boolean => /[a-z]/i.test(part) && !(part in PERL_TO_JS);
  if (perl.match(PERL_ONLY)?.some(isUnknown)) return wrong;
  try {
    const pattern = new RegExp(
      perl.replace(PERL_ONLY, (part) => PERL_TO_JS[part] ?? part),
      'i',
    );
    // V8 compiles lazily, and only then reports a pattern that is too large.
    pattern.test('');
    return pattern;
  } catch {
    return wrong;
  }
}
