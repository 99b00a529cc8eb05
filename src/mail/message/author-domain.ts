// Edits the addresses in a header field, and leaves its display names and comments as they are.

const QUOTED_OR_COMMENT = /"(?:[^"\\]|\\.)*"|\((?:[^()\\]|\\.)*\)/g;
const BARE_USER = /^[^:]*:\s*[\w.+=$-]+(?=\s*$)/;
const BRACKETED_USER = /^[^<]*<[\w.+=$-]+(?=>\s*$)/;
/** In `Smith, Ann <ann@example.org>`, the first word is part of an unquoted name. */
const LISTED_USER =
  /(?<=<)[\w.+=$-]+(?=>)|(?<=[:,]\s*)[\w.+=$-]+(?=\s*(?:;|$|,(?![^@,]*[^\s,]\s*<)))/g;
/** An address in angle brackets, or one that makes up a whole item of the list. */
const ADDRESS =
  /(?<=<\s*)[^\s<>@]+(?:@[^\s<>]+)?(?=\s*>)|(?<=[:,]\s*)[^\s<>@,:;]+(?:@[^\s<>,;]+(?=\s*(?:[,;]|$))|(?=\s*$))/g;

/**
 * Completes a single address without a domain, such as cron's `From: root (Cron Daemon)`. Receivers
 * refuse such a field, and DKIM has no domain to sign for. `field` includes its name.
 */
export function withAuthorDomain(field: string, domain: string): string {
  const masked = blankQuotesAndComments(field);
  const end = (BARE_USER.exec(masked) ?? BRACKETED_USER.exec(masked))?.[0].length;
  return end === undefined ? field : `${field.slice(0, end)}@${domain}${field.slice(end)}`;
}

/** Completes every address without a domain in a list, such as cron's `To: root, ann`. */
export function withRecipientDomain(field: string, domain: string): string {
  let result = '';
  let done = 0;
  for (const { 0: user, index } of blankQuotesAndComments(field).matchAll(LISTED_USER)) {
    result += `${field.slice(done, index + user.length)}@${domain}`;
    done = index + user.length;
  }
  return result + field.slice(done);
}

/** `rewrite` returns null to keep an address. */
export function withRewrittenAuthors(
  field: string,
  rewrite: (address: string) => string | null,
): string {
  let result = '';
  let done = 0;
  for (const { 0: address, index } of blankQuotesAndComments(field).matchAll(ADDRESS)) {
    result += field.slice(done, index) + (rewrite(address) ?? address);
    done = index + address.length;
  }
  return result + field.slice(done);
}

function blankQuotesAndComments(field: string): string {
  return field.replace(QUOTED_OR_COMMENT, (text) => ' '.repeat(text.length));
}
