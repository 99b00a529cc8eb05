// Extracts the domain of an address, and looks domains up in tables.

import { domainToASCII, domainToUnicode } from 'node:url';

/** A name that IDNA leaves as it is: ASCII, without Punycode, and not an IPv4 address. */
const PLAIN_NAME = /^(?!.*xn--)[a-z0-9.-]+\.[a-z]+$/;

/**
 * The lower-case ASCII domain of an address, or an address literal such as `[192.0.2.1]`. Empty if
 * the domain is missing or invalid.
 */
export function domainOf(address: string): string {
  const at = address.lastIndexOf('@');
  const domain = at === -1 ? '' : address.slice(at + 1).toLowerCase();
  return domain.startsWith('[') || PLAIN_NAME.test(domain) ? domain : domainToASCII(domain);
}

/** Converts the domain to Punycode if that lets the address be sent without SMTPUTF8. */
export function asciiDomain(address: string): string {
  const at = address.lastIndexOf('@');
  const domain = address.slice(at + 1);
  if (at === -1 || isAscii(domain) || !isAscii(address.slice(0, at))) return address;
  return `${address.slice(0, at)}@${domainToASCII(domain) || domain}`;
}

/** An address or a domain as given, and with its domain in Punycode and in Unicode. */
export function spellingsOf(text: string): string[] {
  const start = text.lastIndexOf('@') + 1;
  const domain = text.slice(start);
  if (isAscii(domain) && !/xn--/i.test(domain)) return [text];
  const domains = [domain, domainToASCII(domain), domainToUnicode(domain)].filter(Boolean);
  return [...new Set(domains)].map((each) => text.slice(0, start) + each);
}

export function isAscii(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/** Finds the exact entry (`example.org`), or else the nearest parent's (`.example.org`). */
export function findDomain<T>(table: ReadonlyMap<string, T>, domain: string): T | undefined {
  const own = table.get(domain);
  if (own !== undefined) return own;
  for (let dot = domain.indexOf('.'); dot !== -1; dot = domain.indexOf('.', dot + 1)) {
    const above = table.get(domain.slice(dot));
    if (above !== undefined) return above;
  }
  return undefined;
}

/** Tests whether the domain of an address has one of these entries, as in findDomain(). */
export function domainMatcher(entries: readonly string[]): (address: string) => boolean {
  const table = new Map(entries.map((entry) => [entry, true]));
  return (address) => table.size > 0 && findDomain(table, domainOf(address)) === true;
}

/** URL delimiters, at which domainToASCII() would silently truncate or decode the name. */
const URL_DELIMITERS = /[/\\?#@:%]/;

/** Normalizes a table key such as `example.org` or `.example.org`. Null if it is invalid. */
export function parseDomainEntry(text: string): string | null {
  if (URL_DELIMITERS.test(text)) return null;
  const below = text.startsWith('.') ? '.' : '';
  const domain = domainToASCII(text.slice(below.length));
  return /^[a-z0-9_-]+(?:\.[a-z0-9_-]+)*$/.test(domain) ? below + domain : null;
}
