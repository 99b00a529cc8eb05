// Parses the address of a MAIL or RCPT command. Like Postfix, it accepts sloppy forms: no angle
// brackets, no domain, misplaced dots in the local part, or a trailing dot.

import { isIP } from 'node:net';
import { domainToUnicode } from 'node:url';

export interface Path {
  /** Empty for `<>`. Without a domain if the client gave none. */
  readonly address: string;
  /** The ESMTP parameters after the address. */
  readonly rest: string;
}

/** RFC 5321 section 4.5.3.1.3, without the brackets. */
const ADDRESS_LENGTH_MAX = 254;

/** An address in angle brackets, or a single word. Quoted strings may contain any character. */
const PATH = /^\s*(?:<((?:"(?:[^"\\]|\\.)*"|[^">])*)>+|((?:"(?:[^"\\]|\\.)*"|[^\s"<>])+))(?=\s|$)/;
/** Source routes are accepted and ignored (RFC 5321 appendix C). */
const SOURCE_ROUTE = /^@[^\s,:@]+(?:,@[^\s,:@]+)*:/;
const LOCAL_PART = /^(?:"(?:[^"\\]|\\.)*"|[^\s<>@]+)$/;
const DOMAIN = /^[\w\u0080-\uffff-]+(?:\.[\w\u0080-\uffff-]+)*$/;
/** Control and zero-width characters, which could break a log line or disguise an address. */
const UNSAFE_CHARACTERS = /[\p{Cc}\u200b\u2060\ufeff]/u;

/** Parses the text after `FROM:` or `TO:`. Null if the address is invalid. */
export function readPath(text: string): Path | null {
  const [found, inBrackets, word = ''] = PATH.exec(text) ?? [];
  if (found === undefined || UNSAFE_CHARACTERS.test(found)) return null;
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
