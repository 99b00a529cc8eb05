// Domains of addresses, and tables that are searched by them.

import { domainToASCII } from 'node:url';

/** A name that IDNA leaves as it is: ASCII, without Punycode, and not an IPv4 address. */
const PLAIN_NAME = /^(?!.*xn--)[a-z0-9.-]+\.[a-z]+$/;

/**
 * The domain of an address in lower case and ASCII, as DNS has it, or an address literal such as
 * `[192.0.2.1]`. Empty if there is none, or if DNS could not have it.
 */
export function domainOf(address: string): string {
  const at = address.lastIndexOf('@');
  const domain = at === -1 ? '' : address.slice(at + 1).toLowerCase();
  return domain.startsWith('[') || PLAIN_NAME.test(domain) ? domain : domainToASCII(domain);
}

/** Only an address whose local part is not ASCII needs a server with SMTPUTF8. */
export function asciiDomain(address: string): string {
  const at = address.lastIndexOf('@');
  const domain = address.slice(at + 1);
  if (at === -1 || isAscii(domain) || !isAscii(address.slice(0, at))) return address;
  return `${address.slice(0, at)}@${domainToASCII(domain) || domain}`;
}

export function isAscii(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/**
 * The entry for a domain: its own (`example.org`), or that of the nearest domain above it for all
 * that is below (`.example.org`).
 */
export function findDomain<T>(table: ReadonlyMap<string, T>, domain: string): T | undefined {
  const own = table.get(domain);
  if (own !== undefined) return own;
  for (let dot = domain.indexOf('.'); dot !== -1; dot = domain.indexOf('.', dot + 1)) {
    const above = table.get(domain.slice(dot));
    if (above !== undefined) return above;
  }
  return undefined;
}

/** In URLs these end the domain, or stand for something else, so that the rest would be ignored. */
const NEVER = /[/\\?#@:%]/;

/** Reads the name of an entry. Null if it is none. */
export function parseDomainEntry(text: string): string | null {
  if (NEVER.test(text)) return null;
  const below = text.startsWith('.') ? '.' : '';
  const domain = domainToASCII(text.slice(below.length));
  return /^[a-z0-9_-]+(?:\.[a-z0-9_-]+)*$/.test(domain) ? below + domain : null;
}
