// Parses the address of a MAIL or RCPT command. Like Postfix, it accepts sloppy forms: no angle
// brackets, no domain, misplaced dots in the local part, or a trailing dot. A display name is
// skipped. Text that could name more than one mailbox is refused.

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
/** The name in `Bob Smith <bob@example.org>`. A device may put brackets around all of that. */
const DISPLAY_NAME = /^(?:\s*<)?(?:"(?:[^"\\]|\\.)*"|[^"<>@,;=\p{Cc}])+(?=<[^<>@]+@)/u;
const KNOWN_PARAMETER = /^(?:(?:SIZE|BODY|AUTH|RET|ENVID|NOTIFY|ORCPT)=|(?:SMTPUTF8|REQUIRETLS)$)/i;
/** A word that cannot be a second address. */
const ANY_PARAMETER = /^(?:[a-z\d-]+=|[^<>@]*$)/i;
/** Source routes are accepted and ignored (RFC 5321 appendix C). */
const SOURCE_ROUTE = /^@[^\s,:@]+(?:,@[^\s,:@]+)*:/;
const LOCAL_PART = /^(?:"(?:[^"\\]|\\.)*"|[^\s<>@]+)$/;
const DOMAIN = /^[\w\u0080-\uffff-]+(?:\.[\w\u0080-\uffff-]+)*$/;
/** Control and zero-width characters, which could break a log line or disguise an address. */
const UNSAFE_CHARACTERS = /[\p{Cc}\u200b\u2060\ufeff]/u;

/** Parses the text after `FROM:` or `TO:`. Null if the address is invalid. */
export function readPath(argument: string): Path | null {
  const text = argument.replace(DISPLAY_NAME, '');
  const [found, inBrackets, word = ''] = PATH.exec(text) ?? [];
  if (found === undefined || UNSAFE_CHARACTERS.test(found)) return null;
  const given = (inBrackets ?? word).replace(/^<+/, '').trim().replace(SOURCE_ROUTE, '');
  const rest = text.slice(found.length).trim();
  // In `Bob Smith`, the first word is not a mailbox and the second is not a parameter.
  const parameter = given === '' || given.includes('@') ? ANY_PARAMETER : KNOWN_PARAMETER;
  if (rest !== '' && !rest.split(/\s+/).every((each) => parameter.test(each))) return null;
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
