// The address in a MAIL or RCPT command, in all forms that Postfix takes from devices and scripts:
// without brackets or domain, with dots anywhere, or with a dot after the domain.

import { isIP } from 'node:net';
import { domainToUnicode } from 'node:url';

export interface Path {
  /** Empty for `<>`. Without a domain if the client gave none. */
  readonly address: string;
  /** The parameters behind it. */
  readonly rest: string;
}

/** RFC 5321 section 4.5.3.1.3, without the brackets. */
const ADDRESS_LENGTH_MAX = 254;

/** What is in brackets or a single word; quotes may hold anything. */
const PATH = /^\s*(?:<((?:"(?:[^"\\]|\\.)*"|[^">])*)>+|((?:"(?:[^"\\]|\\.)*"|[^\s"<>])+))(?=\s|$)/;
/** Servers that the message should pass, which are ignored (RFC 5321 appendix C). */
const SOURCE_ROUTE = /^@[^\s,:@]+(?:,@[^\s,:@]+)*:/;
const LOCAL_PART = /^(?:"(?:[^"\\]|\\.)*"|[^\s<>@]+)$/;
const DOMAIN = /^[\w\u0080-\uffff-]+(?:\.[\w\u0080-\uffff-]+)*$/;
/** They could break a line of the log or make an address look like another one. */
const UNSAFE = /[\p{Cc}\u200b\u2060\ufeff]/u;

/** Reads what follows the colon of the command. Null if that is no address. */
export function readPath(text: string): Path | null {
  const [found, inBrackets, word = ''] = PATH.exec(text) ?? [];
  if (found === undefined || UNSAFE.test(found)) return null;
  const given = (inBrackets ?? word).replace(/^<+/, '').trim().replace(SOURCE_ROUTE, '');
  const rest = text.slice(found.length).trim();
  if (given === '') return { address: '', rest };
  const at = given.lastIndexOf('@');
  const local = at < 0 ? given : given.slice(0, at);
  const domain = at < 0 ? '' : readDomain(given.slice(at + 1));
  if (!LOCAL_PART.test(local) || domain === null) return null;
  const address = at < 0 ? local : `${local}@${domain}`;
  return address.length > ADDRESS_LENGTH_MAX ? null : { address, rest };
}

function readDomain(text: string): string | null {
  const [, isIpv6, literal] = /^\[(ipv6:)?(.+)\]$/i.exec(text) ?? [];
  if (literal !== undefined) return isIP(literal) === (isIpv6 ? 6 : 4) ? text : null;
  const domain = text.replace(/\.$/, '');
  if (!DOMAIN.test(domain)) return null;
  return /(?:^|\.)xn--/i.test(domain) ? domainToUnicode(domain) || domain : domain;
}
